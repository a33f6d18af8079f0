"""Scenario files: schema, loader, faults, workloads and the shipped library."""

from scenarios import _compat  # noqa: F401
