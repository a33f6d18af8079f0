"""The usage error of the test kit. Failures of the protocol under test are in ``control``."""


class WrongUse(ValueError):
    """A test called the kit with invalid arguments; the message gives the remedy."""
