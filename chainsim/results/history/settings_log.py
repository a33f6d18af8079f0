"""Records the consensus settings of a run over time, and the changes that its ledger accepted.

An *epoch* is a period with one ``Committee`` (validator set) and fixed settings. ``Settings`` holds
only the values that were changed, and ``Parameters`` all values that are in force.
"""

from bisect import bisect_right
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.checks.results import transaction_body_of
from consensus.parameters import Parameters
from consensus.settings import Settings
from consensus.types import Committee
from nodes.block import Block
from nodes.ledger.transactions import SettingsUpdate
from nodes.ledger.values.codes import OK


class EpochStart(NamedTuple):
    """An epoch's committee and parameters, and when the last block before it was executed."""

    at_us: int
    committee: Committee
    parameters: Parameters


class AcceptedSettings(NamedTuple):
    """A change that was accepted under ``committee``, and so applies from the next epoch."""

    at_us: int
    committee: Committee
    settings: Settings


class SettingsLog:
    """The start and parameters of each epoch of a run. ``History`` reports each block to it."""

    def __init__(self, committee: Committee, parameters: Parameters) -> None:
        self.first: Final = parameters
        """The parameters with which the chain began."""
        self.epochs: Final = [EpochStart(0, committee, committee.settings.over(parameters))]
        self.accepted: Final[list[AcceptedSettings]] = []

    @property
    def now(self) -> Parameters:
        """The parameters under which the next block is decided."""
        return self.epochs[-1].parameters

    def at(self, at_us: int) -> Parameters:
        """The parameters that were in force at ``at_us``."""
        later = bisect_right(self.epochs, at_us, lo=1, key=attrgetter("at_us"))
        return self.epochs[later - 1].parameters

    def on_block(self, at_us: int, committee: Committee, block: Block) -> None:
        """Note the changes in a block that ``committee`` has decided."""
        for receipt in block.receipts:
            if receipt.type == "SETTINGS_UPDATE" and receipt.code == OK:
                body = transaction_body_of(block.batch.requests[receipt.index])
                assert isinstance(body, SettingsUpdate)
                self.accepted.append(AcceptedSettings(at_us, committee, body.settings))

    def follow(self, at_us: int, committee: Committee) -> None:
        """Note the committee that decides the next block."""
        if committee.epoch != self.epochs[-1].committee.epoch:
            self.epochs.append(EpochStart(at_us, committee, committee.settings.over(self.first)))
