"""Renders which groups of validators can halt or fork a network, for ``seats`` and ``show``.

Validators are grouped by role, by city and by owner. A *coalition* is a set of such groups that has
enough validators to halt the network (by staying silent) or to fork it (by colluding). With four
PBFT validators, for example, any city that hosts two of them can halt it.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from rich.console import Group, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from chainsim.results.figures.validators.coalitions import (
    GROUPINGS,
    Coalition,
    cities_needed,
    leaders_among,
    smallest,
    to_fork,
    to_halt,
    to_hold_lead,
)
from chainsim.support.text.quantities import plural
from consensus.types import Bound, max_faulty, quorum_size, safe_quorum_size
from scenarios.derived_facts import configured_fault_bound
from scenarios.market.committee import listed_leaders
from scenarios.market.node_groups import owner_of
from scenarios.plan.owners import named_owners
from scenarios.schema import Scenario, Validator
from scenarios.support.short_lists import capped
from scenarios.values.units import show_duration

MAX_ALTERNATIVES: Final = 6
"""Limit on the coalitions that are listed in one row."""


def committee_view(
    scenario: Scenario, members: Sequence[Validator], change: str = ""
) -> RenderableType:
    """Renders a validator set's quorum and the smallest groups that can halt or fork the chain.
    ``change`` names the change of membership that led to this set, if any."""
    n = len(members)
    bound = configured_fault_bound(scenario)
    only_crashes = bound.fault_model == "crash"
    may = "may crash, none may be Byzantine" if only_crashes else "may be Byzantine"
    quorum, f = quorum_size(n, bound), max_faulty(n, bound)
    safe = safe_quorum_size(n, bound)
    tolerance = f"{f} {may}" if quorum >= safe else f"but safety needs {safe}"
    facts = f"{plural(n, 'validator')}, quorum {quorum}, {tolerance}"
    table = Table(box=None, show_header=False, pad_edge=False)
    table.add_column(no_wrap=True)
    table.add_column(no_wrap=True, style="dim")
    for row in _leader_rows(scenario, members):
        table.add_row(*row)
    harms = {"halt: silence of": to_halt(n, bound)}
    # A group that is too small to block a quorum may still censor all requests, if it wins a race.
    colluders = to_hold_lead(scenario, n)
    is_race = colluders < to_halt(n, bound) and not only_crashes
    if is_race:
        harms["halt: collusion of"] = colluders
    harms["fork: collusion of"] = to_fork(n, bound)
    previous = None
    for what, needed in harms.items():
        label = f"{what} {needed}"
        if not needed:
            table.add_row("fork", "", "a partition suffices, as consensus.quorum is unsafe")
            continue
        if needed == previous:
            table.add_row(label, "", "the same")
            continue
        previous = needed
        for grouping, coalitions in _coalitions_by_grouping(members, needed):
            table.add_row(label, f"by {grouping}", coalitions)
            label = ""
        if label:
            table.add_row(label, "", f"any {needed} of the {n}")
    label = "standby"
    for member in members:
        if member.second_site:
            site = f"in {member.second_site.city} after {show_duration(member.second_site.after)}"
            table.add_row(label, member.id, site)
            label = ""
    parts: list[RenderableType] = [table]
    if is_race:
        parts.append(Text(_race_text(scenario, members, colluders)))
    return Group(
        Text(f"{change}: {facts}" if change else facts),
        Padding(Group(*parts), (0, 0, 0, 2)),
    )


def _race_text(scenario: Scenario, members: Sequence[Validator], colluders: int) -> str:
    """Says how a collusion that can't block a quorum may still keep requests out."""
    means = "holding the lead"
    if len(leaders_among(scenario, (member.id for member in members))) < len(members):
        means = "forcing view changes, or by holding the lead if one of its members may lead"
    return (
        f"A collusion of {colluders} may keep any request out by {means}. It must depose each "
        "honest leader before that leader commits a block."
    )


def _leader_rows(
    scenario: Scenario, members: Sequence[Validator]
) -> Iterator[tuple[str, str, str]]:
    """Yields rows on the validators that may lead, if ``consensus.leaders`` restricts them. Once
    all of those are silent, the network halts. If that takes fewer validators than blocking a
    quorum does, further rows name their roles, cities and owners."""
    listed = listed_leaders(scenario)
    if not listed:
        return
    ids = leaders_among(scenario, (member.id for member in members))
    if ids[0] not in listed:
        yield "may lead", "", "all, since no listed leader is in this set"
        return
    yield "may lead", "", ", ".join(ids)
    if len(ids) < to_halt(len(members), configured_fault_bound(scenario)):
        yield f"halt: silence of {len(ids)}", "", "all that may lead; they can also censor"
        for kind, group_of in GROUPINGS.items():
            if kind != "owner" or named_owners(members):
                groups = {group_of(member) for member in members if member.id in ids}
                yield "", f"by {kind}", " + ".join(sorted(groups))


def placement_warning(members: Sequence[Validator], fault_model: Bound) -> str:
    """Returns a warning if, however the validators are spread over their cities, the loss of some
    city would halt the network. Empty if a safe placement exists, or if there is only one city."""
    n, cities = len(members), len({member.city for member in members})
    needed = cities_needed(n, fault_model)
    if cities == 1 or (needed and needed <= cities):
        return ""
    reason = (
        f"A city may host at most {to_halt(n, fault_model) - 1}, so they need {needed} cities."
        if needed
        else "The quorum needs all of them, so add validators."
    )
    return (
        f"No placement of {plural(n, 'validator')} in these {cities} cities survives the loss of "
        "each city. " + reason
    )


def _coalitions_by_grouping(members: Sequence[Validator], needed: int) -> Iterator[tuple[str, str]]:
    """Yields a pair such as ("city", "Manila; Cebu + Davao") for each way of grouping validators. A
    grouping is skipped if all have the same role or city, or if the scenario names no owners."""
    for grouping in ("role", "city"):
        groups = [getattr(member, grouping) for member in members]
        if len(set(groups)) > 1:
            yield grouping, _smallest_coalitions_text(groups, needed)
    if named := named_owners(members):
        owners = [owner for owner in map(owner_of, members) if owner in named or needed == 1]
        yield "owner", _describe_owners(owners, needed)


def _describe_owners(owners: Sequence[str], needed: int) -> str:
    """Lists validator owners, each with how many more validators it needs to reach ``needed``."""
    words = []
    for owner, count in Counter(owners).most_common(MAX_ALTERNATIVES):
        more = needed - count
        words.append(owner if more <= 0 else f"{owner} + any {more} other{'s' if more > 1 else ''}")
    return "; ".join(words)


def _smallest_coalitions_text(groups: Sequence[str], needed: int) -> str:
    """Lists the smallest coalitions that have ``needed`` validators. ``groups`` has the group of
    each validator. The search covers coalitions of up to four groups."""
    words = (_describe_coalition(coalition, needed) for coalition in smallest(groups, needed))
    shown = capped(words, MAX_ALTERNATIVES, "and {} more")
    return "; ".join(shown) or "only more than four together"


def _describe_coalition(coalition: Coalition, needed: int) -> str:
    """Joins a coalition's groups with "+", and adds its size if that is not exactly ``needed``."""
    words = " + ".join(coalition.groups)
    return words if coalition.members == needed else f"{words} ({coalition.members})"
