"""Warns if a list of leaders lets so few validators lead that they could all be faulty.

The protocol tolerates f faulty validators, but halts if no honest one may propose blocks. The list
is ``consensus.leaders``, or one that replaces it during the run.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from consensus.settings import EpochSettings
from scenarios.market.committee import keyless_committee, listed_leaders
from scenarios.plan.seats import planned_committees, planned_retunings
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped

_NEVER_US = 2**63


def few_leaders_warnings(scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Yield the path and the text of each warning about the scenario's lists of leaders."""
    lists = [(-1, "consensus.leaders", listed_leaders(scenario))]
    for retuning in planned_retunings(scenario):
        if retuning.sent.leaders is not None:
            lists.append((retuning.at_us, f"{retuning.path}.leaders", retuning.sent.leaders))
    for (from_us, path, listed), (until_us, _, _) in pairwise([*lists, (_NEVER_US, "", ())]):
        if not listed:
            continue
        sets: list[tuple[str, ...]] = []
        for planned in planned_committees(scenario):
            if planned.change is None or planned.change.at_us <= from_us:
                sets = [planned.members]
            elif planned.change.at_us < until_us:
                sets.append(planned.members)
        yield from ((path, text) for text in list_warnings(scenario, listed, sets))


def list_warnings(
    scenario: Scenario, listed: tuple[str, ...], sets: Sequence[Sequence[str]]
) -> Iterator[str]:
    """Warn if a list names none of the first of the validator ``sets`` for which it holds. Also
    warn, once, if f or fewer may lead in one of them."""
    if set(listed).isdisjoint(sets[0]):
        yield (
            "the list names none of the validators, so all may lead until a listed one is "
            f"admitted; list some of {join_capped(sets[0])}"
        )
    first = keyless_committee(scenario)
    for index, members in enumerate(sets):
        committee = first.keyless_successor(0, members, EpochSettings(leaders=listed))
        leaders = committee.leaders
        if len(leaders) > committee.f:
            continue
        when = "after a planned change of the validators, " if index else ""
        fail = "these fail or censor" if len(leaders) > 1 else "it fails or censors"
        yield (
            f"{when}only {', '.join(leaders)} may lead, so no other validator "
            f"takes over if {fail}; list at least {committee.f + 1} of the {committee.n} "
            f"validators to tolerate {committee.f} faulty, as the quorum does"
        )
        return
