"""The usage error and the warning of the test kit. Failures of a protocol are in ``control``."""


class WrongUse(ValueError):
    """A test called the kit with invalid arguments; the message gives the remedy."""


class NoVerdict(UserWarning):
    """A check that a test named could judge nothing, so its passing proves nothing."""
