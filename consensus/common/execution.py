"""Execution of decided batches: one at a time, strictly in order (rule 6).

The replica has no ledger. It hands each batch to its validator with the effect ``Deliver``, and
gets the event ``Executed`` back. Replicas reach equal states only if all execute in the same order,
so a batch that was decided early waits for its predecessors.
"""

from typing import Final

from consensus.common.core import Core
from consensus.effects import Deliver
from consensus.events import Executed
from consensus.messages import Batch, Certificate


class Execution:
    """Hands decided batches to the validator, and counts them once they are executed."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self._batch: Batch | None = None

    @property
    def running(self) -> bool:
        return self._batch is not None

    @property
    def may_begin(self) -> bool:
        """Whether the next batch may execute once decided. The first batch of an epoch waits until
        the previous epoch's last checkpoint is stable."""
        core = self.core
        if self._batch is not None or not core.may.execute:
            return False
        return core.boundary is None or core.executed < core.boundary

    def begin(self, batch: Batch, certificate: Certificate) -> None:
        """Deliver the next batch, decided by ``certificate``, for execution."""
        self._batch = batch
        self.core.deliver(Deliver(self.core.executed + 1, certificate.view, batch, certificate))

    def ended(self, event: Executed) -> Batch:
        """Record that the validator executed the delivered batch, and return that batch."""
        core = self.core
        batch, self._batch = self._batch, None
        assert batch is not None
        assert event.state.sequence == core.executed + 1
        core.executed += 1
        core.membership.executed(event.state)
        core.pool.remove(batch.requests)
        core.pacer.executed(len(batch.requests), core.now_us)
        core.catch_up.feed.executed()
        # A replica that is fetching the blocks after a state transfer can now ask for more.
        core.transfer.due |= core.transfer.backlog is not None
        return batch
