"""Exceptions for callers' mistakes. A peer's faults are data instead: see ``misbehaviour``."""

from __future__ import annotations


class ConsensusError(Exception):
    """Base of this package's errors."""


class ConfigurationError(ConsensusError):
    """An invalid protocol name or parameter."""
