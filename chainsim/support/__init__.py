"""Shared by all other packages: formatting, the operating system, deadlines and exit codes."""
