"""Aims a censoring leader at a scenario's planned transactions (*steps*), for ``explore --worst``.

That command searches for the attack that does most harm. A censor is replaced a few time-outs after
it first drops a request. So it costs money only if it begins at a step that is close to a deadline,
such as the last bids of an auction, or if it delays an authority's order, such as a freeze, until
the money has moved.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.faults.byzantine import ByzantineFault
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.workload.base import Submission

CENSOR: Final = "censor"
ORDERS: Final = ("BID", "BID_COMMIT", "BID_REVEAL", "SUBSCRIBE", "TENDER")
"""The steps that are lost if they miss the close of their sale."""
MAX_BIDDERS: Final = 4
"""How many of a sale's last bidders are each tried as the censor's only victim."""
MAX_OPENINGS: Final = 24
"""The maximum number of systematic attempts (``openings``) that a search makes before random
ones."""
MAX_AUTHORITY_ORDERS: Final = 4
"""The maximum number of authorities' orders, such as freezes, that a search tries to delay."""


def plans_authority_orders(base: Scenario) -> bool:
    """Whether the scenario plans an authority's order, such as a freeze, that is worth delaying."""
    return any(step.type in tx.RESTRAINTS for step in plan_of(base))


class Censorship:
    """Builds faults that censor one party, or one type of transaction, from a planned step on."""

    def __init__(self, base: Scenario) -> None:
        self._steps: Final = [step for step in plan_of(base) if step.at_us < base.duration]

    def openings(self, leader: str) -> list[ByzantineFault]:
        """Return the faults that the search tries first, those against bids before the others.

        For each type of transaction, one censors it from its first step on, and one from its last.
        For bids, further faults each censor one of the last bidders.
        """
        by_type: dict[str, list[Submission]] = {}
        for step in self._steps:
            by_type.setdefault(step.type, []).append(step)
        faults: list[ByzantineFault] = []
        for type_ in sorted(by_type, key=lambda name: name not in ORDERS):
            steps = by_type[type_]
            latest = {step.party: step for step in steps if type_ in ORDERS}.values()
            last_few = sorted(latest, key=lambda step: -step.at_us)[:MAX_BIDDERS]
            faults += (_censor(leader, step, whole_type=True) for step in (steps[0], steps[-1]))
            faults += (_censor(leader, step, whole_type=False) for step in last_few)
        return list(dict.fromkeys(faults))[:MAX_OPENINGS]

    def of_authorities(self, leader: str) -> list[ByzantineFault]:
        """Return faults that censor the first orders of authorities, so that money may escape
        them."""
        orders = (step for step in self._steps if step.type in tx.RESTRAINTS)
        faults = (_censor(leader, step, whole_type=True) for step in orders)
        return list(dict.fromkeys(faults))[:MAX_AUTHORITY_ORDERS]

    def drawn(self, node: str, stream: Stream) -> ByzantineFault:
        """Censorship from a random step. Each type is equally likely, however rare it is."""
        if not self._steps:
            return ByzantineFault(node=node, behaviour=CENSOR)
        type_ = stream.pick(sorted({planned.type for planned in self._steps}))
        step = stream.pick([planned for planned in self._steps if planned.type == type_])
        return _censor(node, step, whole_type=bool(stream.below(2)))


def _censor(node: str, step: Submission, *, whole_type: bool) -> ByzantineFault:
    """From the time of ``step`` on, censor all transactions of its type, or all from its sender."""
    clients, types = ((), (step.type,)) if whole_type else ((step.party,), ())
    return ByzantineFault(
        node=node, behaviour=CENSOR, clients=clients, transactions=types, at=step.at_us
    )
