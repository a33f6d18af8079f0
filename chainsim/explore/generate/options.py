"""Draws protocol options for a random search: variants of QBFT's rules, caps on time-outs, and real
signatures. A correct protocol is safe and live under each of them.

Some options matter only in a rare situation. Each function that sets such an option also returns a
fault that creates the situation. The fault is added only if the search's ``FaultModel`` allows its
kind, and if no more validators become faulty than the protocol tolerates.

``Draw`` holds the random stream, and ``draw.cast`` has the validators and the length of a time-out.
"""

from __future__ import annotations

from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.rare_faults import TOLERATED_US, rare_kinds
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.faults.view_changes import requests_across_hold
from chainsim.explore.generate.limits import has_room, may_shrink_windows
from chainsim.explore.generate.model import FaultModel, cast_of, is_slow, table_of
from chainsim.runs.assembly.settings import world_settings
from scenarios.derived_facts import conduct, declared
from scenarios.faults import Fault, When
from scenarios.faults.clock import Skew
from scenarios.faults.membership import RotateKey
from scenarios.faults.network import Isolate
from scenarios.faults.process import Restart, SlowCpu
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.tables.qbft_spec import Qbft

CHANCE: Final = 300_000
"""Probability (ppm) that a seed departs from the default rules."""
OPTION_CHANCE: Final = PPM // 3
"""Probability (ppm) that such a seed changes an option."""
MAX_GOSSIPING: Final = 5
"""Gossip is drawn only up to this many validators, since it multiplies a run's cost by their
number."""
MAX_EMPTY_TIMEOUTS: Final = 2_000
"""Empty blocks are drawn only for runs up to this many time-outs long, as they slow idle time."""
REAL_SIGNATURES_CHANCE: Final = 20_000
"""Probability (ppm) that a seed signs with Ed25519, which takes much longer than a keyed hash."""


def why_rules_stay(scenario: Scenario) -> str | None:
    """The reason why the search must leave a scenario's QBFT options alone; None if it need not."""
    if scenario.consensus.qbft:
        return "the scenario sets consensus.qbft"
    if scenario.expect.within:
        return "they could miss the scenario's expect.within"
    if not table_of(scenario):
        return "the scenario has no [explore] table"
    return None


def with_drawn_rules(scenario: Scenario, model: FaultModel) -> Scenario:
    """In some seeds, give the scenario random ``[consensus.qbft]`` options, and their faults."""
    stream = Stream(scenario.seed, "explore/rules")
    if not declared(scenario).qbft_rules or why_rules_stay(scenario) or not stream.chance(CHANCE):
        return scenario
    scenario = _with_switches(scenario, stream)
    draw = Draw(Stream(scenario.seed, "explore/rules-with-faults"), cast_of(scenario), model)
    faults = _restart_without_votes(draw, scenario)
    for option in (_no_late_commits, _round_cap, _build_limit, _preexecution, _clock_lead):
        if draw.stream.chance(OPTION_CHANCE):
            scenario, situation = option(draw, scenario)
            faults += situation
    allowed = (*drawn_kinds(model), *rare_kinds(model))
    return with_faults(scenario, [fault for fault in faults if fault.kind in allowed])


def _with_switches(scenario: Scenario, stream: Stream) -> Scenario:
    """Draw the options that need no special fault, because ordinary runs exercise them."""
    # Each flag says whether one option departs from its default.
    late, forgets, strict, fixed, unpaced, gossip, once, empty = (
        stream.chance(OPTION_CHANCE) for _ in range(8)
    )
    cast = cast_of(scenario)
    empty = empty and scenario.duration <= MAX_EMPTY_TIMEOUTS * cast.timeout_us
    rules = Qbft(
        early_round_change=not late,
        remember_round=not (forgets and _may_forget_votes(scenario)),
        strict_block_interval=strict,
        adaptive_timeout=not fixed,
        flow_control=not unpaced,
        gossip=gossip and len(cast.ids) <= MAX_GOSSIPING,
        resend=False if once else None,
        empty_block_interval=cast.timeout_us * stream.pick((2, 4)) if empty else None,
    )
    return replace(scenario, consensus=replace(scenario.consensus, qbft=rules))


def _may_forget_votes(scenario: Scenario) -> bool:
    """Whether ``remember_round`` may be turned off. A validator that restarts then forgets its
    votes, and counts as Byzantine. With those, the scenario must still have at most f."""
    if any(isinstance(fault, RotateKey) for fault in scenario.faults):
        return False
    return Usage(_with_options(scenario, remember_round=False)).safety_margin >= 0


def _with_options(scenario: Scenario, **options: int) -> Scenario:
    rules = replace(scenario.consensus.qbft or Qbft(), **options)
    return replace(scenario, consensus=replace(scenario.consensus, qbft=rules))


def _restart_without_votes(draw: Draw, scenario: Scenario) -> list[Fault]:
    """Without ``remember_round``, restart a validator that has just voted. It counts against f."""
    if conduct(scenario).remembers_votes:
        return []
    node = draw.stream.pick(draw.cast.ids)
    event = draw.stream.pick(("pre-prepare-accepted", "prepared", "view-change-started"))
    when = When(event=event, node=node, count=draw.stream.between(1, 3))
    return [Restart(node=node, when=when, downtime=max(1, draw.cast.timeout_us // 16))]


def _no_late_commits(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Turn ``late_commits`` off, and delay COMMITs until their receivers have left the round."""
    commit = draw.cast.protocol.agreement[-1]
    return _with_options(scenario, late_commits=False), requests_across_hold(draw, commit)


def _round_cap(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Set ``max_round_timeout``, and take the quorum away until the time-outs have reached it."""
    if is_slow(scenario) or not _meets_in_capped_rounds(scenario):
        return scenario, []
    stream, cast = draw.stream, draw.cast
    cap_us = cast.timeout_us * stream.between(2, 3)
    away = draw.ordered(stream.sample(cast.ids, cast.f + 1))
    outage = Isolate(nodes=away, at=draw.moment_us(), for_=cap_us * stream.between(2, 4))
    return _with_options(scenario, max_round_timeout=cap_us), [outage]


def _build_limit(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Set ``max_build_percent``, so that a proposer has time for only one or two transactions.

    That option is the share of the block interval that building a block may take, and is at least
    1 %. So execution is slowed until one transaction takes that long. No fault is needed.
    """
    interval_us = scenario.consensus.block_interval
    if interval_us < 100 or not may_shrink_windows(scenario):
        return scenario, []
    execute_us = max(scenario.cpu.execute, interval_us // 100)
    scenario = replace(scenario, cpu=replace(scenario.cpu, execute=execute_us))
    # A proposer that has no time for one transaction would never propose it.
    world = world_settings(scenario)
    slowest_us = max(world.machine(node).cpu.execute for node in world.nodes)
    percent = 100 * (draw.stream.between(1, 2) * slowest_us + 1) // interval_us + 1
    return _with_options(scenario, max_build_percent=percent), []


def _preexecution(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Set ``execute_before_voting``, and slow validators down until that costs part of a round."""
    cpu = scenario.cpu
    # Slow the CPU until its longest operation takes 1/32 to 1/4 of a time-out.
    step_us = draw.cast.timeout_us >> draw.stream.between(2, 5)
    factor = max(2, step_us // max(1, cpu.execute, cpu.sign, cpu.verify))
    during: dict[str, Any] = {"at": draw.moment_us(), "for_": 2 * draw.cast.timeout_us}
    slow = SlowCpu(**draw.victims(), factor=PPM * factor, **during)
    return _with_options(scenario, execute_before_voting=True), [slow]


def _clock_lead(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Set ``max_clock_lead``, by which a proposal's time may be ahead of a validator's clock. Skew
    some clocks by a similar amount, but by no more than the protocol must tolerate."""
    stream, cast = draw.stream, draw.cast
    lead_us = TOLERATED_US >> stream.between(1, 2)
    by_us = stream.pick((1, -1)) * stream.between(lead_us // 2, TOLERATED_US)
    during: dict[str, Any] = {"at": draw.moment_us(), "for_": cast.timeout_us * 4}
    skew = Skew(nodes=draw.some(len(cast.ids)), by=by_us, **during)
    return _with_options(scenario, max_clock_lead=lead_us), [skew]


def _meets_in_capped_rounds(scenario: Scenario) -> bool:
    """Whether validators in different rounds still meet in one if time-outs stop growing. That
    takes joining others' round changes early, and resending messages (QBFT rule 10)."""
    rules = conduct(scenario)
    return rules.joins_early and rules.resends


def with_drawn_cap(scenario: Scenario) -> Scenario:
    """In half of the seeds, let time-outs double only once or twice. The network must be fast:
    on a slow one, a capped time-out would stop even a correct protocol."""
    stream, consensus = Stream(scenario.seed, "explore/cap"), scenario.consensus
    may_meet = _meets_in_capped_rounds(scenario)
    if consensus.max_view_timeout or not may_meet or stream.chance(PPM // 2):
        return scenario
    cap_us = cast_of(scenario).timeout_us * stream.between(2, 4)
    return replace(scenario, consensus=replace(consensus, max_view_timeout=cap_us))


def with_real_signatures(draw: Draw, scenario: Scenario) -> Scenario:
    """In a few short runs, sign with real Ed25519, so that its code and caches get tested too."""
    if not has_room(scenario, draw.model) or not draw.stream.chance(REAL_SIGNATURES_CHANCE):
        return scenario
    return replace(scenario, consensus=replace(scenario.consensus, signatures="ed25519"))
