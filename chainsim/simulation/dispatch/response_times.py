"""The times for which the dispatcher waits, which follow the consensus settings in force."""

from typing import Final

from chainsim.simulation.settings import WorldSettings, default_patience_us
from consensus.settings import Settings


class ResponseTimes:
    """The current values of ``WorldSettings.answer_us`` and ``WorldSettings.patience_us``."""

    def __init__(self, first: WorldSettings) -> None:
        self._first: Final = first
        self.answer_us = first.answer_us
        """The time within which a healthy network gives a result."""
        self.patience_us = first.patience_us
        """The time for which others wait for a client, or for a new validator's node."""

    def follow(self, settings: Settings) -> None:
        """Adopt the settings of an epoch."""
        first = self._first
        if (parameters := settings.over(first.parameters)) != first.parameters:
            self.answer_us = parameters.answer_us
            self.patience_us = first.stated_patience_us or default_patience_us(parameters)
        else:
            self.answer_us, self.patience_us = first.answer_us, first.patience_us
