"""The types that distinguish an idle or halted replica from a blocked one in stall reports."""


class Idle(str):
    """The result of ``waits_for`` if nothing blocks the replica. Reports list such replicas after
    those that return a plain ``str``."""


class Halted(str):
    """The result of ``waits_for`` if the replica waits for nothing, as it never votes again."""
