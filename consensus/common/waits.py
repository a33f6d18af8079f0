"""Marker types for the text in which a replica says what it is waiting for.

When a run stalls, its report asks each replica's ``waits_for``. A plain ``str`` means that the
replica is blocked; these subclasses mark one that is merely idle, or has halted.
"""


class Idle(str):
    """The result of ``waits_for`` if nothing blocks the replica. Reports list such replicas after
    those that return a plain ``str``."""


class Halted(str):
    """The result of ``waits_for`` if the replica waits for nothing, as it never votes again."""
