"""Recognises the changes of validators and settings that came into force in a run of a sweep.

A change that was drawn may be refused, or still be pending when the run ends. So the changes are
read from the chain, where the last block of each *epoch* (a period with fixed validators and
settings) describes the next. *Listed leaders* are the validators that may lead, if not all may.
"""

from typing import Final

from chainsim.trace.records import Executed
from consensus.parameters import Parameters
from consensus.settings import Settings
from nodes.ledger.values.next_epoch import NextEpoch
from nodes.ledger.values.receipts import EPOCH_END
from nodes.mempool import reached_limit_name
from scenarios.market.committee import listed_leaders
from scenarios.schema import Scenario
from scenarios.tables.settings import settings_of

ADMISSION: Final = "admission"
READMISSION: Final = "readmission"
REMOVAL: Final = "removal"
LEADERS_REMOVED: Final = "all-leaders-removed"
LIMIT_REACHED: Final = "new-limit-reached"
"""A block was full under a ``block_max_txs`` or ``block_max_bytes`` that a change had set."""
CHANGES: Final = (
    ADMISSION,
    READMISSION,
    REMOVAL,
    LEADERS_REMOVED,
    *(name.removesuffix("_us") for name in Settings.__struct_fields__),
    LIMIT_REACHED,
)
"""The kinds of change. The change of a setting has the setting's name in a scenario."""


class Changes:
    """Follows the epochs of one run, and collects the ``CHANGES`` that came into force."""

    def __init__(self, scenario: Scenario) -> None:
        self.seen: Final[set[str]] = set()
        self._height = 0
        self._members = {validator.id for validator in scenario.validators}
        self._former_members: Final[set[str]] = set()
        self._leaders = tuple(listed_leaders(scenario))
        self._parameters = settings_of(Parameters, scenario.consensus)

    def on_executed(self, record: Executed) -> None:
        block = record.block
        # Every validator reports each block, so read it only the first time.
        if block is None or record.sequence <= self._height:
            return
        self._height = record.sequence
        if self.seen and reached_limit_name(self._parameters, block.batch.requests) in self.seen:
            self.seen.add(LIMIT_REACHED)
        for receipt in block.system_receipts:
            if receipt.type == EPOCH_END:
                epoch = NextEpoch.of(receipt.data)
                self._adopt_settings(epoch.settings)
                self._adopt_members({member.id for member in epoch.members})

    def _adopt_settings(self, settings: Settings) -> None:
        """Note the settings whose values differ from those of the last epoch."""
        if settings.leaders is not None and settings.leaders != self._leaders:
            self.seen.add("leaders")
            self._leaders = settings.leaders
        before, self._parameters = self._parameters, settings.over(self._parameters)
        for name in Parameters.__struct_fields__:
            if getattr(self._parameters, name) != getattr(before, name):
                self.seen.add(name.removesuffix("_us"))

    def _adopt_members(self, members: set[str]) -> None:
        """Note the validators that have joined or left since the last epoch."""
        for validator in members - self._members:
            self.seen.add(READMISSION if validator in self._former_members else ADMISSION)
        if leaving := self._members - members:
            self.seen.add(REMOVAL)
            if leaving.intersection(self._leaders) and members.isdisjoint(self._leaders):
                self.seen.add(LEADERS_REMOVED)
        self._former_members.update(leaving)
        self._members = members
