"""Contracts to copy: markets and services, and instruments that govern a series."""
