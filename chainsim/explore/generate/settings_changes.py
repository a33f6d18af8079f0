"""Draws changes of the consensus settings on a running chain (the verb ``configure``).

A change comes into force a few blocks after it is sent, when the *epoch* (a period with fixed
validators and settings) ends. Faults drawn independently would seldom hit that moment. So the first
change is sent near one of the run's faults, and further faults are added around it: a view change,
an isolation that ends with a state transfer, a restart, a leader's crash or an admission. Once
a change is in force, a burst of requests fills blocks to its limits.

A ``Draw`` holds the random stream, the validators (``cast``) and the fault ``model``, which says
what ``explore`` may draw. Probabilities are in parts per million (ppm).
"""

from collections.abc import Iterable
from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.environment import with_faults, with_load
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.rare_faults import rare_kinds
from chainsim.explore.generate.faults.reconfiguration import JOINER, with_joiner
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.faults.succession import GAP, MAX_VALIDATORS
from chainsim.explore.generate.limits import may_shrink_windows, with_short_window
from nodes.ledger.versions import RULES_V12
from scenarios.derived_facts import conduct, protocol_declaration
from scenarios.faults import Fault, When
from scenarios.faults.membership import LASTING, AddValidator
from scenarios.faults.network import Isolate
from scenarios.faults.process import ChangeView, Crash, Restart
from scenarios.faults.windows import active_windows
from scenarios.market.genesis import has_assets, rules_version
from scenarios.schema import Scenario
from scenarios.support.rng import PPM
from scenarios.tables.configure_spec import ALL, Configure
from scenarios.values.units import HOUR_US
from scenarios.verbs.spec import ANY_CODE, Verb
from scenarios.workload.verbs import Verbs

CHANCE: Final = 70_000
"""Probability (ppm) that a run changes settings, unless ``explore.configure`` gives another."""
QUARTERS: Final = (1, 2, 3, 8, 16)
"""The choices for a new time-out or block interval, in quarters of the scenario's own value."""
ALL_LEAD_CHANCE: Final = PPM // 4
"""Probability (ppm) that a change of ``leaders`` lets every validator lead."""
SMALL_BLOCK_TXS: Final = 3
"""The highest ``block_max_txs`` with which a chain begins if a change raises that limit. A few
requests then exceed the old limit."""
RAISED_BLOCK_TXS: Final = 2 * SMALL_BLOCK_TXS
RAISE_CHANCE: Final = PPM // 2
"""Probability (ppm) that a change raises ``block_max_txs``, besides whatever else it sets. Only a
higher limit exposes a backup that keeps the old one."""
MAX_DELAY: Final = 12
"""The burst after a change waits for the faults that end within this many time-outs of the last
possible start of a fault."""
AMPLE_BYTES: Final = 100_000
"""A ``block_max_bytes`` that leaves room for ``RAISED_BLOCK_TXS`` ordinary transactions."""


def with_settings_changes(draw: Draw, scenario: Scenario) -> Scenario:
    """Sometimes add one or two changes of settings, a burst of requests after each, and faults
    that coincide with the first."""
    stream, timeout_us = draw.stream, draw.cast.timeout_us
    if not stream.chance(_chance(draw, scenario)) or not Usage(scenario).keeps_progress:
        return scenario
    if len(draw.cast.ids) > MAX_VALIDATORS and draw.model.configure is None:
        return scenario
    starts_us = [fault.at for fault in scenario.faults if fault.at and fault.at < draw.begin_us]
    first_us = max(1, stream.pick((draw.moment_us(), *starts_us)) - stream.below(timeout_us))
    # A second change may overlap with the first, or come after the first is in force.
    times_us = (first_us, first_us + stream.below(8 * timeout_us))[: stream.between(1, 2)]
    verb = Verb(wait=False, expect_code=ANY_CODE, origin="drawn by explore")
    steps = tuple(replace(verb, at=at, configure=_draw_change(draw, scenario)) for at in times_us)
    changed = replace(scenario, workload=(*scenario.workload, Verbs(steps=steps)))
    faults = _faults_around(draw, scenario, first_us)
    # The isolated validator needs a state transfer only if it lags by more than the *window*, the
    # range of heights that a replica accepts. So the window is made short.
    if any(isinstance(fault, Isolate) for fault in faults) and may_shrink_windows(scenario):
        changed = with_short_window(changed, draw.model)
    calm_us = _calm_us(draw, (*scenario.faults, *faults), scenario.duration)
    for step in steps:
        changed = _with_full_blocks(draw, changed, step, calm_us)
    return with_faults(changed, faults, with_joiner)


def _calm_us(draw: Draw, faults: Iterable[Fault], duration_us: int) -> int:
    """The time at which the timed faults that may delay a change are over."""
    latest_us = draw.begin_us + MAX_DELAY * draw.cast.timeout_us
    ends_us = [draw.begin_us]
    for fault in faults:
        if not fault.when:
            ends_us += (window.until_us or 0 for window in active_windows(fault, duration_us))
    return max(end_us for end_us in ends_us if end_us <= latest_us)


def _with_full_blocks(draw: Draw, scenario: Scenario, step: Verb, calm_us: int) -> Scenario:
    """Add a burst of requests that fills blocks once the change ``step`` is in force. If it raises
    ``block_max_txs``, the chain begins with small blocks and a short window."""
    assert step.configure is not None
    max_txs = step.configure.block_max_txs or SMALL_BLOCK_TXS
    if max_txs == RAISED_BLOCK_TXS:
        first_txs = min(scenario.consensus.block_max_txs, SMALL_BLOCK_TXS)
        consensus = replace(scenario.consensus, block_max_txs=first_txs)
        # The change waits for a window of blocks, which the burst itself would otherwise fill.
        scenario = with_short_window(replace(scenario, consensus=consensus), draw.model)
    start_us = max(step.at or 0, calm_us) + draw.cast.timeout_us * draw.stream.between(*GAP)
    # An idle leader proposes the first request alone, and the others arrive at different times.
    count = 2 * (max_txs + 1)
    return with_load(scenario, HOUR_US, start_us, start_us + count)  # one request per microsecond


def _chance(draw: Draw, scenario: Scenario) -> int:
    """The probability (ppm) of changes in this scenario."""
    if not has_assets(scenario) or rules_version(scenario) < RULES_V12:
        return 0
    if draw.model.configure is not None:
        return draw.model.configure
    # A user's time limit or checks may rely on the scenario's settings.
    is_specific = draw.model.kinds or scenario.expect.within or scenario.expect.checks
    protocol = protocol_declaration(scenario)
    can_change = protocol.speaks_pbft_or_qbft and protocol.follows_settings
    return CHANCE if scenario.explore and can_change and not is_specific else 0


def _draw_change(draw: Draw, scenario: Scenario) -> Configure:
    """Draw new values for some of the settings, under which a correct protocol stays live."""
    stream, consensus, rules = draw.stream, scenario.consensus, conduct(scenario)

    def timeout_us(first_us: int) -> int:
        drawn_us = max(1, first_us * stream.pick(QUARTERS) // 4)
        return min(drawn_us, rules.max_timeout_us or drawn_us)

    interval_us = consensus.block_interval * stream.pick(QUARTERS) // 4
    interval_us = min(interval_us, max(consensus.block_interval, draw.cast.timeout_us // 2))
    if rules.max_build_us:  # a shorter interval might leave no time for one transaction
        interval_us = max(interval_us, consensus.block_interval)
    values: dict[str, Any] = {
        "leaders": _draw_leaders(draw, scenario),
        "request_timeout": timeout_us(consensus.request_timeout),
        "view_change_timeout": timeout_us(consensus.view_change_timeout),
        "block_interval": interval_us,
    }
    allows_small_blocks = may_shrink_windows(scenario)  # they would make a long load pile up
    if allows_small_blocks:
        values["block_max_txs"] = stream.pick((1, 2))
        values["block_max_bytes"] = stream.pick((700, 1_000, AMPLE_BYTES))
    names = stream.sample(tuple(values), stream.between(1, len(values)))
    change = Configure(**{name: values[name] for name in names})
    if allows_small_blocks and stream.chance(RAISE_CHANCE):
        # A low limit on bytes would hide the higher one on transactions.
        has_byte_limit = change.block_max_bytes or consensus.block_max_bytes
        max_bytes = AMPLE_BYTES if has_byte_limit else None
        return replace(change, block_max_txs=RAISED_BLOCK_TXS, block_max_bytes=max_bytes)
    return change


def _draw_leaders(draw: Draw, scenario: Scenario) -> tuple[str, ...] | str:
    """Draw a list of leaders in a random order, at least one of which stays honest and running."""
    stream, usage = draw.stream, Usage(scenario)
    if stream.chance(ALL_LEAD_CHANCE):
        return ALL
    ids = (*draw.cast.ids, *sorted(usage.joining))
    order = tuple(stream.sample(ids, len(ids)))
    count = stream.between(1, len(ids))
    while count < len(ids) and not usage.keeps_leader_in(order[:count]):
        count += 1
    return order[:count]


def _faults_around(draw: Draw, scenario: Scenario, at_us: int) -> list[Fault]:
    """Draw faults that coincide with a change of settings that is sent at ``at_us``."""
    stream, cast = draw.stream, draw.cast
    absent, restarting = stream.pick(cast.ids), stream.pick(cast.ids)
    entered = When(event="epoch-entered", node=restarting)
    faults: list[Fault] = [
        ChangeView(nodes=cast.ids, at=at_us + stream.below(2 * cast.timeout_us)),
        Isolate(node=absent, at=at_us, for_=cast.timeout_us * stream.between(4, 10)),
        Restart(node=restarting, when=entered, downtime=draw.length_us()),
        # The new time-outs and leaders matter only when a leader fails.
        Crash(node="primary", when=When(event="epoch-entered"), for_=draw.length_us()),
    ]
    if not any(fault.kind in LASTING for fault in scenario.faults):
        near_us = at_us - cast.timeout_us + stream.below(3 * cast.timeout_us)
        faults.append(AddValidator(node=JOINER, at=max(1, near_us)))
    kinds = (*drawn_kinds(draw.model), *rare_kinds(draw.model))
    return [fault for fault in faults if stream.chance(PPM // 2) and fault.kind in kinds]
