"""Draws a *succession*: changes of the validator set that build on each other, for ``explore``.

Changes drawn at independent times mostly overlap, and the ledger then refuses all but the first. A
succession leaves each change time to take effect. It admits several validators, readmits a removed
one, or removes all *listed leaders*, which are the validators that the scenario allows to lead.
Afterwards, crashes and further requests test the final validator set.

A ``Draw`` holds the random stream, the initial validators (``cast``), the ``changes`` drawn so far,
and the ``budget``: the number of validators that may still become Byzantine. Probabilities are in
parts per million (ppm).
"""

from typing import Any, Final

from chainsim.explore.generate.environment import with_faults, with_traffic
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.reconfiguration import JOINERS, LEAVING, with_joiner
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.leaders import why_no_list, with_usable_leaders
from chainsim.explore.generate.limits import with_short_window
from chainsim.explore.generate.model import is_slow
from consensus.types import quorum_size
from nodes.ledger.governance.validators import FEWEST
from scenarios.faults import FAULTS, Fault
from scenarios.faults.membership import LASTING
from scenarios.faults.process import Crash, Restart
from scenarios.market.committee import listed_leaders
from scenarios.schema import Scenario
from scenarios.support.rng import PPM

ADD: Final = "add-validator"
REMOVE: Final = "remove-validator"
CHANCE: Final = 800_000
"""Probability (ppm) that a succession replaces the admissions and removals drawn for a run. A run
without such a fault gets no succession, because each change makes it a dozen blocks longer."""
MAX_VALIDATORS: Final = 7
"""Larger validator sets get no succession, and by default no change of settings: they cost many
more messages, and add no new cases."""
LEADERS_CHANCE: Final = 400_000
"""Probability (ppm) that the validators that leave are the listed leaders, if that is possible."""
RETURN_CHANCE: Final = 300_000
"""Probability (ppm) that a removed listed leader is readmitted. Other validators always are."""
VETERANS_CHANCE: Final = 750_000
"""Probability (ppm) that only *veterans*, which never join, leave or crash, may lead, unless the
scenario lists its own leaders. A bug that ignores a newcomer's votes could stay hidden if the
newcomer led."""
GAP: Final = (5, 8)
"""Range of the time between two changes, in time-outs. A change needs up to five to take effect."""
CALM_GAP: Final = (2, 3)
"""Replaces ``GAP`` in a scripted run, whose window is short and whose changes no fault delays."""
LAST_TIMEOUTS: Final = 3
"""The number of time-outs for which clients send requests to the last validator set."""

Change = tuple[str, str]
"""(fault kind, validator)."""


def with_succession(
    draw: Draw, scenario: Scenario, faults: list[Fault]
) -> tuple[Scenario, list[Fault]]:
    """Sometimes replace the changes of validators and keys among ``faults`` by a succession.

    Returns the scenario, which may get more traffic and a list of leaders, and all drawn faults.
    """
    stream = draw.stream
    if not any(fault.kind in (ADD, *LEAVING) for fault in faults) or not stream.chance(CHANCE):
        return scenario, faults
    if draw.hostile or draw.budget < 1:  # the last crashes need the fault budget
        return scenario, faults
    if len(draw.cast.ids) > MAX_VALIDATORS or is_slow(scenario):
        return scenario, faults
    # ``_departures`` is tried first more often, because it covers two cases: readmission, and the
    # removal of the listed leaders.
    for pattern in (stream.pick((_admissions, _departures, _departures)), _departures, _admissions):
        changed, changes = pattern(draw, scenario)
        extended, succession = _schedule(draw, changed, changes)
        if succession:
            draw.changes[:] = changes
            draw.budget = 0
            others = [fault for fault in faults if fault.kind not in LASTING]
            return extended, [*others, *succession]
    return scenario, faults


def scripted_departures(draw: Draw, cluster: Scenario, *, of_leaders: bool) -> Scenario:
    """Add a readmission, or the removal of all listed leaders, to a ``cluster`` without faults.
    The result has no faults if the search may not draw these changes."""
    if is_slow(cluster):
        return cluster
    stream, cast = draw.stream, draw.cast
    # A change needs a window of blocks to take effect, so a short window makes the run cheap.
    cluster = with_short_window(cluster, draw.model, stream.pick((1, 1, 2)))
    changed, changes = _departures(draw, cluster, PPM if of_leaders else 0)
    extended, succession = _schedule(draw, changed, changes, CALM_GAP)
    if not succession:
        return cluster
    # Some validators must also recover the last set from their disks, or find its next leader.
    last_change = succession[len(changes) - 1]
    at_us = (last_change.at or 0) + stream.between(1, CALM_GAP[1] * cast.timeout_us)
    further: list[Fault] = [
        Restart(nodes=draw.some(len(cast.ids)), at=at_us, downtime=cast.timeout_us // 2),
        Crash(node="primary", at=at_us + cast.timeout_us, for_=4 * cast.timeout_us),
    ]
    kinds = drawn_kinds(draw.model)
    further = [fault for fault in further if stream.chance(PPM // 2) and fault.kind in kinds]
    return with_faults(extended, [*succession, *further], with_joiner)


def _admissions(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Change]]:
    """Admit two or three validators. Three raise f, the number of tolerated faults, in any set."""
    count = draw.stream.between(2, len(JOINERS))
    return scenario, [(ADD, joiner) for joiner in JOINERS[:count]]


def _departures(
    draw: Draw, scenario: Scenario, leaders_chance: int = LEADERS_CHANCE
) -> tuple[Scenario, list[Change]]:
    """Remove a validator and admit it again, or remove all listed leaders, after which every member
    may lead. Admissions come first if the set would otherwise become too small."""
    stream, ids = draw.stream, draw.cast.ids
    leaving, returns = [stream.pick(ids)], True
    if stream.chance(leaders_chance):
        if not why_no_list(scenario):
            scenario = with_usable_leaders(scenario, tuple(leaving))
        leaders = [id_ for id_ in listed_leaders(scenario) if id_ in ids]
        if 0 < len(leaders) <= len(JOINERS):
            leaving, returns = stream.sample(leaders, len(leaders)), stream.chance(RETURN_CHANCE)
    missing = max(0, FEWEST + len(leaving) - len(ids))
    changes: list[Change] = [(ADD, joiner) for joiner in JOINERS[:missing]]
    changes += [(REMOVE, id_) for id_ in leaving]
    if returns:
        changes.append((ADD, leaving[0]))
    return scenario, changes


def _schedule(
    draw: Draw, scenario: Scenario, changes: list[Change], gap: tuple[int, int] = GAP
) -> tuple[Scenario, list[Fault]]:
    """Turn ``changes`` into timed faults, and add crashes and requests for the last validator set.
    Returns no faults if the search may not draw the changes, or the scenario has no room for these
    requests."""
    stream, timeout_us, kinds = draw.stream, draw.cast.timeout_us, drawn_kinds(draw.model)
    if any(kind not in kinds for kind, _ in changes):
        return scenario, []
    crashing, veterans = _crashing_and_veterans(draw, changes)
    if veterans and stream.chance(VETERANS_CHANCE) and not why_no_list(scenario):
        scenario = with_usable_leaders(scenario, tuple(veterans))
    faults: list[Fault] = []
    at_us = 1 + stream.below(draw.begin_us)
    for kind, validator in changes:
        fields: dict[str, Any] = {"node": validator, "at": at_us}
        faults.append(FAULTS[kind](**fields))
        # The first change meets the run's other faults, which may delay it.
        at_us = max(at_us, draw.begin_us) + timeout_us * stream.between(*gap)
    if "crash" in kinds:
        faults += [Crash(node=id_, at=at_us) for id_ in crashing]
    stop_us = at_us + LAST_TIMEOUTS * timeout_us
    if stop_us > scenario.duration:
        return scenario, []
    busier = with_traffic(scenario, timeout_us, at_us, stop_us)
    return busier, [] if busier is scenario else faults


def _crashing_and_veterans(draw: Draw, changes: list[Change]) -> tuple[list[str], list[str]]:
    """Split the validators that ``changes`` don't affect into those that crash, and the others.

    The crashes leave exactly a quorum of the final set running, so every decision needs the vote of
    each validator that has joined. The fault budget may later drop some of the crashes.
    """
    kinds = [kind for kind, _ in changes]
    n = len(draw.cast.ids) + kinds.count(ADD) - kinds.count(REMOVE)
    changed = {validator for _, validator in changes}
    staying = [id_ for id_ in draw.cast.ids if id_ not in changed]
    draw.stream.shuffle(staying)
    spare = n - quorum_size(n)
    return staying[:spare], staying[spare:]
