"""Finds the stops that a new epoch caused, by handing the lead to validators that were already out.

That happens with a new list of leaders, and under ledger rules before version 12, where every epoch
begins with the first validator.
"""

from itertools import pairwise

from chainsim.results.history.run_history import History
from chainsim.results.values.service.periods import Period
from chainsim.results.values.service.reasons import EpochChange
from chainsim.results.values.spans import Membership


def handed_by(period: Period, history: History, sidelined: Membership) -> EpochChange:
    """The change that left the lead to the validators that ``period`` blames, if one did.
    ``sidelined`` has the validators that are down, can't vote or are cut off."""
    kind, nodes = period.reason.kind, period.reason.nodes
    if kind not in ("leader-out", "leaders-out"):
        return ""
    for old, new in reversed(list(pairwise(history.settings.epochs))):
        if new.at_us >= period.until_us:
            continue
        if kind == "leaders-out":
            is_handover = set(old.committee.leaders) != set(new.committee.leaders) == set(nodes)
        else:
            # Where leaders take turns, the validator would soon have led without the change too.
            before, after = history.leader_before(new.at_us), history.leader_before(new.at_us + 1)
            is_handover = not history.protocol.rounds and before != after == nodes[0]
        # A validator that failed only after it got the lead is alone to blame.
        span = new.at_us, max(new.at_us, period.from_us) + 1
        if is_handover and all(
            sidelined.spans(node).within(*span) == span[1] - span[0] for node in nodes
        ):
            return "settings" if old.committee.members == new.committee.members else "validators"
    return ""
