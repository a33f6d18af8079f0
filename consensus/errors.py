"""Exceptions for callers' mistakes. A peer's faults are data instead: see ``misbehaviour``."""


class ConsensusError(Exception):
    """Base of this package's errors."""


class ConfigurationError(ConsensusError):
    """An invalid protocol name or parameter."""


class InvalidClaim(ConsensusError):
    """A claim with an unknown rule or scope, or with a key or value of the wrong type."""


class IncomparableClaims(ConsensusError):
    """Two claims about one key whose values have no order, such as a number and a string."""


class ReturnedValue(TypeError):
    """A method of a user's check, attack or contract returned or yielded an unusable value."""


class Nondeterminism(Exception):
    """The result of a user's contract depends on more than the call and the ledger."""
