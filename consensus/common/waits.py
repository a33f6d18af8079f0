"""The type that distinguishes an idle replica from a blocked one in stall reports."""


class Idle(str):
    """The result of ``waits_for`` if nothing blocks the replica. Reports list such replicas after
    those that return a plain ``str``."""
