"""Picks random protocol options for the scenarios of a random search for bugs.

The search generates one scenario per seed. This module gives some of those scenarios other variants
of QBFT's rules, a cap on time-outs, or real signatures. A correct protocol is safe and live under
each of these options, so any violation is still a bug.

Some options matter only in a rare situation. For example, a cap on time-outs changes nothing until
several rounds in a row fail. So the function that sets the cap also returns a fault that makes
rounds fail: it isolates f+1 validators for a while.

Most functions take a ``Draw``, which makes random choices such as the start of a fault. Its
``stream`` is the random number generator. Its ``cast`` has the facts about the scenario's
validators: their ``ids``, the number ``f`` that may fail, and the length of a time-out.
Probabilities are in parts per million (ppm).
"""

from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.rare_faults import TOLERATED_US, rare_kinds
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.faults.view_changes import requests_across_hold
from chainsim.explore.generate.limits import can_add_traffic, may_shrink_windows
from chainsim.explore.generate.model import FaultModel, cast_of, is_slow
from chainsim.runs.assembly.settings import world_settings
from scenarios.derived_facts import conduct, protocol_declaration
from scenarios.faults import Fault, When
from scenarios.faults.clock import Skew
from scenarios.faults.membership import RotateKey
from scenarios.faults.network import Isolate
from scenarios.faults.process import Restart, SlowCpu
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.tables.qbft_spec import Qbft

QBFT_OPTIONS_CHANCE: Final = 300_000
NON_DEFAULT_CHANCE: Final = PPM // 3
MAX_GOSSIPING: Final = 5
"""With ``gossip``, each validator relays every message, which multiplies the cost of a run."""
MAX_TIMEOUTS_WITH_EMPTY_BLOCKS: Final = 2_000
"""Empty blocks make idle time slow to simulate, so a run of more time-outs gets none."""
REAL_SIGNATURES_CHANCE: Final = 20_000


def why_options_are_fixed(scenario: Scenario) -> str | None:
    """Return why the search must not change this scenario's QBFT options, or None if it may."""
    if scenario.consensus.qbft:
        return "the scenario sets consensus.qbft"
    # ``expect.within`` is a deadline for recovery, and other options may recover more slowly.
    if scenario.expect.within:
        return "they could miss the scenario's expect.within"
    if not scenario.explore:
        return "the scenario has no [explore] table"
    return None


def with_drawn_options(scenario: Scenario, model: FaultModel) -> Scenario:
    """Return the scenario with random ``[consensus.qbft]`` options, and faults that exercise them.

    Most seeds get the scenario back unchanged, as does any protocol without QBFT's options.
    ``model`` is the scenario's ``[explore]`` table, which says what kinds of fault may be added.
    """
    stream = Stream(scenario.seed, "explore/rules")
    if (
        not protocol_declaration(scenario).qbft_rules
        or why_options_are_fixed(scenario)
        or not stream.chance(QBFT_OPTIONS_CHANCE)
    ):
        return scenario
    scenario = _with_everyday_options(scenario, stream)
    draw = Draw(Stream(scenario.seed, "explore/rules-with-faults"), cast_of(scenario), model)
    faults = _restart_without_votes(draw, scenario)
    # These options matter only in a rare situation, so each comes with faults that create it.
    for set_option in (_no_late_commits, _round_cap, _draw_build_limit, _preexecution, _clock_lead):
        if draw.stream.chance(NON_DEFAULT_CHANCE):
            scenario, option_faults = set_option(draw, scenario)
            faults += option_faults
    # ``with_faults`` drops any fault that would make more validators faulty than is tolerated.
    allowed = (*drawn_kinds(model), *rare_kinds(model))
    return with_faults(scenario, [fault for fault in faults if fault.kind in allowed])


def _with_everyday_options(scenario: Scenario, stream: Stream) -> Scenario:
    joins_late, forgets, strict, fixed_timeout, no_flow_control, gossip, sends_once, empty = (
        stream.chance(NON_DEFAULT_CHANCE) for _ in range(8)
    )
    cast = cast_of(scenario)
    empty = empty and scenario.duration <= MAX_TIMEOUTS_WITH_EMPTY_BLOCKS * cast.timeout_us
    rules = Qbft(
        early_round_change=not joins_late,
        remember_round=not (forgets and _may_forget_votes(scenario)),
        strict_block_interval=strict,
        adaptive_timeout=not fixed_timeout,
        flow_control=not no_flow_control,
        gossip=gossip and len(cast.ids) <= MAX_GOSSIPING,
        resend=False if sends_once else None,  # None keeps the default, which is to resend
        empty_block_interval=cast.timeout_us * stream.pick((2, 4)) if empty else None,
    )
    return replace(scenario, consensus=replace(scenario.consensus, qbft=rules))


def _may_forget_votes(scenario: Scenario) -> bool:
    """Whether the scenario stays safe if the option ``remember_round`` is turned off.

    Without that option, a validator forgets its votes when it restarts, and may then vote twice. So
    each validator that restarts counts as Byzantine, and there must still be at most f Byzantine
    validators. A scenario that rotates a key always keeps the option on.
    """
    if any(isinstance(fault, RotateKey) for fault in scenario.faults):
        return False
    # ``safety_margin`` is the number of further Byzantine validators that the protocol tolerates.
    return Usage(_with_options(scenario, remember_round=False)).safety_margin >= 0


def _with_options(scenario: Scenario, **options: int) -> Scenario:
    rules = replace(scenario.consensus.qbft or Qbft(), **options)
    return replace(scenario, consensus=replace(scenario.consensus, qbft=rules))


def _restart_without_votes(draw: Draw, scenario: Scenario) -> list[Fault]:
    """Return a fault that restarts a validator just after a vote, if it would forget that vote."""
    if conduct(scenario).remembers_votes:
        return []
    node = draw.stream.pick(draw.cast.ids)
    event = draw.stream.pick(("pre-prepare-accepted", "prepared", "view-change-started"))
    when = When(event=event, node=node, count=draw.stream.between(1, 3))
    return [Restart(node=node, when=when, downtime=max(1, draw.cast.timeout_us // 16))]


def _no_late_commits(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Turn ``late_commits`` off, so that a validator ignores the COMMITs of a round it has left.

    The faults make such late COMMITs arrive: they hold COMMITs back while some validators ask for a
    round change, and release them afterwards.
    """
    commit = draw.cast.protocol.agreement[-1]
    return _with_options(scenario, late_commits=False), requests_across_hold(draw, commit)


def _round_cap(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Cap the doubling time-out with ``max_round_timeout``, and make rounds fail up to that cap.

    For example, with a time-out of 1 s, the cap may be 2 s, and f+1 validators are isolated for 6
    s. The others have no quorum in that time.
    """
    # On a slow network, a capped round may be too short for even a correct protocol to finish.
    if is_slow(scenario) or not _meets_in_capped_rounds(scenario):
        return scenario, []
    stream, cast = draw.stream, draw.cast
    cap_us = cast.timeout_us * stream.between(2, 3)
    isolated = draw.ordered(stream.sample(cast.ids, cast.f + 1))
    outage = Isolate(nodes=isolated, at=draw.moment_us(), for_=cap_us * stream.between(2, 4))
    return _with_options(scenario, max_round_timeout=cap_us), [outage]


def _draw_build_limit(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Set ``max_build_percent`` so low that a block has room for very few transactions.

    The option limits the execution time of a block's transactions, in percent of the block
    interval. For example, with an interval of 100 ms and 2.5 ms per transaction, a limit of 3 %
    allows one transaction per block. No fault is needed.
    """
    interval_us = scenario.consensus.block_interval
    # Skip an interval so short that 1 % of it is under a microsecond. Also skip a scenario that
    # can't afford tiny blocks, because it has a slow network, a long load or a deadline.
    if interval_us < 100 or not may_shrink_windows(scenario):
        return scenario, []
    # The lowest possible limit is 1 %, so make a transaction take at least that long.
    execute_us = max(scenario.cpu.execute, interval_us // 100)
    scenario = replace(scenario, cpu=replace(scenario.cpu, execute=execute_us))
    # Leave time for one or two transactions on the slowest machine, and round up. With less time
    # than one transaction takes, that machine could never propose a transaction.
    world = world_settings(scenario)
    slowest_us = max(world.machine(node).cpu.execute for node in world.nodes)
    percent = 100 * (draw.stream.between(1, 2) * slowest_us + 1) // interval_us + 1
    return _with_options(scenario, max_build_percent=percent), []


def _preexecution(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Set ``execute_before_voting``, so that executing a block counts against the round's time-out.

    The fault slows some validators' CPUs, so that the execution takes a noticeable part of a round.
    """
    cpu = scenario.cpu
    # Slow the CPU until its longest operation takes 1/32 to 1/4 of a time-out.
    step_us = draw.cast.timeout_us // 2 ** draw.stream.between(2, 5)
    factor = max(2, step_us // max(1, cpu.execute, cpu.sign, cpu.verify))
    during: dict[str, Any] = {"at": draw.moment_us(), "for_": 2 * draw.cast.timeout_us}
    slow = SlowCpu(**draw.victims(), factor=PPM * factor, **during)
    return _with_options(scenario, execute_before_voting=True), [slow]


def _clock_lead(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Set ``max_clock_lead``: a validator rejects a block whose time is further ahead of its clock.

    The fault sets some clocks forward or back by about that limit, so that blocks fall on both
    sides of it. No clock is off by more than ``TOLERATED_US``, the error that a correct protocol
    must survive.
    """
    stream, cast = draw.stream, draw.cast
    lead_us = TOLERATED_US // 2 ** stream.between(1, 2)
    by_us = stream.pick((1, -1)) * stream.between(lead_us // 2, TOLERATED_US)
    during: dict[str, Any] = {"at": draw.moment_us(), "for_": cast.timeout_us * 4}
    skew = Skew(nodes=draw.some(len(cast.ids)), by=by_us, **during)
    return _with_options(scenario, max_clock_lead=lead_us), [skew]


def _meets_in_capped_rounds(scenario: Scenario) -> bool:
    """Whether validators that are in different rounds can still meet if time-outs are capped.

    Normally, later rounds last longer, so a validator that lags behind catches up. At the cap, all
    rounds are equally long. The lagging validator must then jump to a later round once f+1 others
    ask for it (``joins_early``), and their lost messages must be sent again (``resends``).
    """
    rules = conduct(scenario)
    return rules.joins_early and rules.resends


def with_drawn_timeout_cap(scenario: Scenario) -> Scenario:
    """In half of the seeds, cap the time-out at two to four times its first length.

    This sets ``max_view_timeout``, which is not specific to QBFT. A scenario with a cap of its own
    keeps it. Call this only for a fast network: on a slow one, a capped time-out would stop even a
    correct protocol.
    """
    stream, consensus = Stream(scenario.seed, "explore/cap"), scenario.consensus
    may_meet = _meets_in_capped_rounds(scenario)
    if consensus.max_view_timeout or not may_meet or stream.chance(PPM // 2):
        return scenario
    cap_us = cast_of(scenario).timeout_us * stream.between(2, 4)
    return replace(scenario, consensus=replace(consensus, max_view_timeout=cap_us))


def with_real_signatures(draw: Draw, scenario: Scenario) -> Scenario:
    """In a few short runs, sign with the slow Ed25519, so that its code and caches get tested."""
    if not can_add_traffic(scenario, draw.model) or not draw.stream.chance(REAL_SIGNATURES_CHANCE):
        return scenario
    return replace(scenario, consensus=replace(scenario.consensus, signatures="ed25519"))
