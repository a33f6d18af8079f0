"""Works out the consensus settings after a change on a running chain (a *retuning*).

The result equals the settings that the scenario would have if all changes so far were written in
``[consensus]``. In that table, the default of a time-out grows with the block interval. So a change
of the interval also moves each time-out that neither the file nor a change has stated. The ledger
only stores values, so the transaction SETTINGS_UPDATE must carry those time-outs too.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from consensus.parameters import Parameters
from consensus.settings import Settings
from scenarios.market.committee import leaders_picked
from scenarios.plan.newcomers import nodes_of
from scenarios.schema import Consensus, Scenario
from scenarios.syntax.conversion import is_fully_converted

TIMEOUTS: Final = ("request_timeout", "view_change_timeout")


def default_timeout_us(name: str, interval_us: int, cap_us: int | None) -> int:
    """The value of a time-out that a scenario leaves out.

    A request may wait a whole interval before its block is proposed. With a fixed default, a long
    interval would therefore make validators replace healthy leaders.
    """
    shortest_us: int = getattr(Parameters(), f"{name}_us")
    return max(shortest_us, min(2 * interval_us, cap_us or 2 * interval_us))


def timeout_cap_us(consensus: Consensus) -> int | None:
    """The lower of the two settings that cap a time-out; None if neither is given."""
    caps_us = consensus.max_view_timeout, getattr(consensus.qbft, "max_round_timeout", None)
    return min((cap_us for cap_us in caps_us if isinstance(cap_us, int)), default=None)


def is_left_out(consensus: Consensus, name: str) -> bool:
    """Whether the time-out ``name`` of a loaded scenario is a default that its file omits."""
    default_us = default_timeout_us(name, consensus.block_interval, timeout_cap_us(consensus))
    return getattr(consensus, name) == default_us and name not in (consensus.stated_timeouts or ())


def with_changes(scenario: Scenario, *changes: Settings) -> Scenario:
    """Return the scenario with the values of ``changes`` in its ``[consensus]``."""
    consensus = scenario.consensus
    for change in changes:
        values = {name.removesuffix("_us"): value for name, value in change.stated.items()}
        values.pop("first_leader", None)  # The ledger chooses it; files can't.
        if change.leaders == ():
            values["leaders"] = None
        consensus = replace(consensus, **values)
    return replace(scenario, consensus=consensus)


def settings_to_send(
    scenario: Scenario, earlier: Sequence[Settings], change: Settings, members: Sequence[str]
) -> Settings:
    """Return ``change`` as its transaction must state it. ``earlier`` has the previous changes.

    Default time-outs are added if the block interval moves them. Each *selector* among the leaders,
    such as ``role:bank``, becomes the ``members`` that it picks. A selector that picks no member is
    kept, so that validation can report it.
    """
    first = scenario.consensus
    if not is_fully_converted(first):
        return change  # The scenario is refused.
    if change.leaders:
        nodes = nodes_of(scenario, members)
        ids = (id_ for entry in change.leaders for id_ in leaders_picked(nodes, entry) or [entry])
        change = replace(change, leaders=tuple(dict.fromkeys(ids)))
    if change.block_interval_us is None:
        return change
    changes = (*earlier, change)
    intervals_us = [
        each.block_interval_us for each in changes if each.block_interval_us is not None
    ]
    for name in TIMEOUTS:
        field = f"{name}_us"
        if not is_left_out(first, name) or any(field in each.stated for each in changes):
            continue
        values_us = [default_timeout_us(name, us, timeout_cap_us(first)) for us in intervals_us]
        # An earlier change may have failed, so the value in force is unknown. If any interval so
        # far has moved the time-out, state it again.
        if any(value_us != getattr(first, name) for value_us in values_us):
            change = replace(change, **{field: values_us[-1]})
    return change
