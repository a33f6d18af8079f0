"""Picks random variants of QBFT's rules, and caps on time-outs. Every variant is safe and live."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.model import cast_of, table_of
from scenarios.faults.membership import RotateKey
from scenarios.schema import Scenario, conduct, declared
from scenarios.support.rng import PPM, Stream
from scenarios.tables.qbft_spec import Qbft

CHANCE: Final = 300_000
"""Probability (ppm) that a seed departs from the default rules."""
MAX_GOSSIPING: Final = 5
"""The largest committee that relays messages, which multiplies a run's cost by its size."""
MAX_EMPTY_TIMEOUTS: Final = 2_000
"""The longest run, in time-outs, that may get empty blocks, which prevent skipping idle time."""


def with_drawn_rules(scenario: Scenario) -> Scenario:
    """In some seeds, give the scenario random ``[consensus.qbft]`` options.

    A scenario keeps its options if it sets any, expects a latency, or has no ``[explore]`` table.
    """
    stream = Stream(scenario.seed, "explore/rules")
    is_open = table_of(scenario) and not scenario.consensus.qbft and not scenario.expect.within
    if not is_open or not declared(scenario).qbft_rules or not stream.chance(CHANCE):
        return scenario
    late, forgets, strict, fixed, unpaced, gossip, once, empty = (
        stream.chance(PPM // 3) for _ in range(8)
    )
    cast = cast_of(scenario)
    reboots = any(fault.REBOOTS or isinstance(fault, RotateKey) for fault in scenario.faults)
    empty = empty and scenario.duration <= MAX_EMPTY_TIMEOUTS * cast.timeout_us
    rules = Qbft(
        early_round_change=not late,
        remember_round=not forgets or reboots,
        strict_block_interval=strict,
        adaptive_timeout=not fixed,
        flow_control=not unpaced,
        gossip=gossip and len(cast.ids) <= MAX_GOSSIPING,
        resend=False if once else None,
        empty_block_interval=cast.timeout_us * stream.pick((2, 4)) if empty else None,
    )
    return replace(scenario, consensus=replace(scenario.consensus, qbft=rules))


def with_drawn_cap(scenario: Scenario) -> Scenario:
    """In half of the seeds, let time-outs double only once or twice. The network must be fast:
    on a slow one, a capped time-out would stop even a correct protocol."""
    stream, consensus = Stream(scenario.seed, "explore/cap"), scenario.consensus
    rules = conduct(scenario)
    may_meet = rules.joins_early and rules.resends  # in capped rounds (QBFT rule 10)
    if consensus.max_view_timeout or not may_meet or stream.chance(PPM // 2):
        return scenario
    cap_us = cast_of(scenario).timeout_us * stream.between(2, 4)
    return replace(scenario, consensus=replace(consensus, max_view_timeout=cap_us))
