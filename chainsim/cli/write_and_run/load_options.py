"""The options ``--rate`` and ``--duration`` of ``chainsim run``, which set a steady load.

Both become *overrides*, the ``PATH=VALUE`` texts of ``--set``. A list of rates (``200,1000``) also
becomes a ``--vary``, and a range (``500..5000``) a search for the highest rate that meets a limit.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import takewhile
from typing import Final

from chainsim.cli.common import output
from chainsim.cli.common.scenario_argument import load
from chainsim.cli.write_and_run.by_hand import with_options
from chainsim.cli.write_and_run.run_request import Request
from chainsim.runs.assembly.memory_limit import require_memory, steady_transaction_count
from chainsim.support.exit_codes import Refused
from chainsim.support.text.quantities import plural
from scenarios.loading.stage1_read.by_hand import DURATION, FAULT, RATE, SANDBOX, SEARCH
from scenarios.loading.stage2_convert.lengthening import LOAD_MARGIN_US
from scenarios.loading.stage2_convert.load_options import (
    DEFAULT_US,
    MIN_US,
    first_load,
    rate_with_unit,
)
from scenarios.market.genesis import cheap_keys, make_genesis
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.plan.submissions import workload_submissions
from scenarios.schema import Scenario
from scenarios.syntax.overrides import parse_setting
from scenarios.values.units import SECOND_US, show_duration
from scenarios.workload.days import Days
from scenarios.workload.steady import Steady

RANGE: Final = ".."
LONG_RUN: Final = 10_000
"""The number of transactions from which the user is told of the load's size; about ten seconds."""
_THOUSANDS: Final = re.compile(r"[0-9],0[0-9]")
"""Matches a number such as 3,000, whose second part can't be meant as a further rate."""
_MAYBE_THOUSANDS: Final = re.compile(r"(?<![0-9.])[0-9]{1,3}(,[0-9]{3})+(?![0-9])")
"""Matches a list such as 2,500, which could also be one number."""


def with_load_options(
    request: Request, rate: str | None, duration: str | None, sizes: Sequence[str]
) -> Request:
    """Add ``--rate`` and ``--duration`` to the overrides of a run request. Several rates, or a
    range, are also added to its varied settings. ``sizes`` has the values of ``--validators``.
    Raises ``Refused``."""
    if rate is None and duration is None:
        return request
    values, separator = _rates(rate)
    if duration is None and separator == RANGE:
        duration = show_duration(_search_length_us(request, sizes))
    rest = request.overrides if duration is None else (f"{DURATION}={duration}", *request.overrides)
    # Later overrides win, so put these two first: they must not undo the user's own --set.
    choices = [(f"{RATE}={value}", *rest) for value in values] or [rest]
    request = replace(request, overrides=choices[0], tests_load=True)
    if len(values) < 2:
        return request
    if separator == RANGE and not request.limits:
        raise Refused(
            f"{RATE} {rate} searches for the highest rate that meets a limit: "
            'add --limit "p99 < 1s", or list the rates with commas'
        )
    if separator == RANGE:
        choices = [(*overrides, f"{SEARCH}=") for overrides in choices]
    if request.resizes:  # apply a size first, because a fault may name a validator that it adds
        choices = [with_options(overrides, sizes[:1], ()) for overrides in choices]
    # Load the scenario with each rate, to validate them all and to find the index of the workload.
    scenarios = [load(request.sources[0], overrides, request.seed) for overrides in choices]
    first = first_load(scenarios[0])
    assert first is not None, "the loader refuses the option without a load"
    varied = f"workload[{first[0]}].rate={separator.join(values)}"
    return replace(request, vary=(*request.vary, varied), varies_rate=True)


def _search_length_us(request: Request, sizes: Sequence[str]) -> int:
    """The length of the first loads of a search, which lengthens them itself when it must.

    Short loads save time, but the load must still meet the faults and the other workloads that it
    meets as the scenario states it, and any fault of ``--fault``.
    """
    overrides = request.overrides
    if request.resizes:
        overrides = with_options(overrides, sizes[:1], ())
    # The load of ``--rate`` may fit into a run that is too short for the stated one.
    overrides = tuple(text for text in overrides if parse_setting(text).path != "duration")
    scenario = load(request.sources[0], (*overrides, f"{SEARCH}="), request.seed)
    if (first := first_load(scenario)) is None:
        return MIN_US  # The loader refuses ``--rate`` without a load.
    index, stated = first
    start_us = next(stated.each_period(hours_of(scenario), real_weeks_of(scenario)))[0]
    added = sum(parse_setting(text).path == FAULT for text in overrides)
    # A fault of ``--fault`` gets the usual load of ``--rate``, even if it comes early.
    stops_us = [start_us + (DEFAULT_US if added else MIN_US)]
    for number, fault in enumerate(scenario.faults):
        is_added = number >= len(scenario.faults) - added
        from_us = fault.at or 0
        until_us = fault.until or from_us + (fault.length_us() or 0)
        if is_added:  # The sandbox's load outlasts the fault; another only has to meet it.
            stops_us.append(
                (until_us if request.sources[0] == SANDBOX else from_us) + LOAD_MARGIN_US
            )
        if fault.when is not None:  # The time of its trigger is unknown.
            stops_us.append(stated.stop)
        elif from_us < stated.stop:
            stops_us.append(min(stated.stop, until_us + LOAD_MARGIN_US))
    stops_us += _other_work_ends_us(scenario, index, start_us, stated.stop)
    return -(-(max(stops_us) - start_us) // SECOND_US) * SECOND_US  # rounded up to seconds


def _other_work_ends_us(scenario: Scenario, index: int, from_us: int, stop_us: int) -> list[int]:
    """When each other workload last meets the load at ``index``, which runs between these times.
    A steady load that is already running stays beside a load of any length, so it is left out."""
    keys = cheap_keys(scenario)
    genesis, ends_us = make_genesis(scenario, keys), []
    for number, workload in enumerate(scenario.workload):
        if isinstance(workload, Steady):
            if number != index and from_us < workload.start < stop_us:
                ends_us.append(min(workload.stop, stop_us))
        elif not isinstance(workload, Days):  # The opening of a day is no business.
            planned_us = (
                step.at_us for step in workload_submissions(scenario, genesis, keys, number)
            )
            ends_us.append(max(takewhile(stop_us.__gt__, planned_us), default=0))
    return ends_us


def _rates(text: str | None) -> tuple[list[str], str]:
    """The values of ``--rate`` with their units, and the separator between them."""
    if text is None:
        return [], ""
    if _THOUSANDS.search(text):
        raise Refused(f"{RATE} {text}: commas separate rates, so write a rate without them")
    separator = RANGE if RANGE in text else ","
    values = [value.strip() for value in text.split(separator)]
    if separator == RANGE and (len(values) != 2 or "," in text):
        raise Refused(f"{RATE} {text}: expected a list like 200,1000, or one range like 500..5000")
    if number := _MAYBE_THOUSANDS.search(text):
        listed = number[0].split(",")
        output.note(
            f"warning: {RATE} {text}: a comma separates two rates, so this tests "
            f"{' and '.join(listed)}; for one rate, write {''.join(listed)}"
        )
    # In 30,60/m the unit of the last value applies to all.
    _, slash, unit = values[-1].partition("/")
    return [rate_with_unit(value, unit if slash else "s") for value in values], separator


def announce_large_load(scenarios: Iterable[Scenario], seeds: int = 1) -> bool:
    """Says how many transactions the runs have, if they are many; returns whether it did. Raises
    ``Refused`` if one of the runs can't fit into memory."""
    counts = []
    for scenario in scenarios:
        require_memory(scenario)
        counts += [steady_transaction_count(scenario)] * seeds
    if sum(counts) < LONG_RUN:
        return False
    runs = f" in {plural(len(counts), 'run')}" if len(counts) > 1 else ""
    output.note(f"The load has {sum(counts):,} transactions{runs}.")
    return True
