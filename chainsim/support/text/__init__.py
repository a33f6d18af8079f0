"""Formats quantities for display, and sanitises untrusted text."""
