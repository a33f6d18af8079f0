"""The speed that a healthy network should have under the consensus settings in force.

The service periods judge waits by it. The checks' ``Bounds`` would be too lenient for that, because
they allow for the slowest settings that the chain has ever had.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.checks.context import CheckContext
from chainsim.checks.liveness.bounds import Bounds
from chainsim.results.values.normal_wait import NormalWait
from consensus.parameters import Parameters


class ExpectedPace:
    """The present parameters, and the normal waits that follow from them."""

    def __init__(self, context: CheckContext) -> None:
        self._context: Final = context
        self._adopt(context.parameters)
        self.normal_wait: Final = NormalWait(self.late_us)

    def follow(self, at_us: int, parameters: Parameters) -> None:
        """Note that ``parameters`` apply to the blocks after ``at_us``."""
        if parameters is not self.parameters:
            self._adopt(parameters)
            self.normal_wait.change(at_us, self.late_us)

    def _adopt(self, parameters: Parameters) -> None:
        self.parameters = parameters
        self.bounds = Bounds(replace(self._context, parameters=parameters))
        """The bounds under these parameters alone. They know of no delay or loss."""
        self.needed_us = self.bounds.needed_timeout_us(self.bounds.conditions((), 0))
        """The longest time between results in a healthy network without load or loss."""
        self.late_us = max(self.needed_us, parameters.answer_us)
        """The waiting time after which a request counts as late."""
