"""As the primary, proposes wrong block times: long past, or in the future."""

import msgspec

from consensus.messages import Batch
from nodes.byzantine.forging.own_proposals import OwnProposals
from nodes.byzantine.sampling import ALWAYS, Drawn, Sampling


class BadBlockTime(OwnProposals):
    """Sets a batch's block time to zero with probability ``chance``, and otherwise ``delay`` ahead
    (default: three request time-outs beyond the drift bound).

    Rule 8: block time never falls, and a validator postpones a proposal that is ahead of its own
    clock, so deadlines don't pass early.
    """

    NAME = "bad-block-time"
    DEED = "put false times on proposals"
    OPTIONS = ("chance", "delay")
    SAMPLING = Sampling(
        Drawn.SOMETIMES, chances_ppm=(0, ALWAYS // 2, ALWAYS), delay_quarters=(1, 16, 64)
    )
    STOPPED_BY = (8,)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    STEADY = True

    def proposed(self, batch: Batch) -> Batch:
        parameters, options = self.attacker.parameters, self.attacker.options
        default_us = parameters.clock_drift_us + 3 * parameters.request_timeout_us
        is_past = self.attacker.draws.chance(options.chance_ppm)
        time_us = 0 if is_past else batch.time_us + (options.delay_us or default_us)
        return msgspec.structs.replace(batch, time_us=time_us)
