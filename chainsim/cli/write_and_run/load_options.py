"""The options ``--rate``, ``--duration`` and ``--stage`` of ``chainsim run``, which set a load.

They become *overrides*, the ``PATH=VALUE`` texts of ``--set``. A list of rates (``200,1000``) also
becomes a ``--vary``, and a range (``500..5000``) a search for the highest rate that meets a limit.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from chainsim.cli.common import output
from chainsim.cli.common.scenario_argument import load
from chainsim.cli.write_and_run.run_request import Request
from chainsim.runs.assembly.memory_limit import require_memory, steady_transaction_count
from chainsim.support.exit_codes import Refused
from chainsim.support.text.quantities import plural
from scenarios.loading.converting.load_options import (
    first_load,
    rate_with_unit,
)
from scenarios.loading.reading.by_hand import DURATION, RATE, SEARCH, STAGE, with_options
from scenarios.schema import Scenario
from scenarios.syntax.overrides import parse_setting

RANGE: Final = ".."
LONG_RUN: Final = 10_000
"""The number of transactions from which the user is told of the load's size; about ten seconds."""
_THOUSANDS: Final = re.compile(r"[0-9],0[0-9]")
"""Matches a number such as 3,000, whose second part can't be meant as a further rate."""
_MAYBE_THOUSANDS: Final = re.compile(r"(?<![0-9.])[0-9]{1,3}(,[0-9]{3})+(?![0-9])")
"""Matches a list such as 2,500, which could also be one number."""


def with_stages(request: Request, stages: Sequence[str]) -> Request:
    """Add the values of ``--stage`` to the overrides of a run request. Raises ``Refused``."""
    for text in stages:
        if "," in text:
            raise Refused(f"{STAGE} {text}: write a rate without commas, and repeat {STAGE}")
    overrides = (f"{STAGE}={','.join(stages)}", *request.overrides)
    return replace(request, overrides=overrides, tests_load=True)


def with_load_options(
    request: Request, rate: str | None, duration: str | None, sizes: Sequence[str]
) -> Request:
    """Add ``--rate`` and ``--duration`` to the overrides of a run request. Several rates, or a
    range, are also added to its varied settings. ``sizes`` has the values of ``--validators``.
    Raises ``Refused``."""
    if rate is None and duration is None:
        return request
    values, separator = _rates(rate)
    rest = request.overrides if duration is None else (f"{DURATION}={duration}", *request.overrides)
    # Later overrides win, so put these two first: they must not undo the user's own --set.
    choices = [(f"{RATE}={value}", *rest) for value in values] or [rest]
    has_stop = any(parse_setting(text).path.endswith("].stop") for text in request.overrides)
    keeps_length = duration is None and not has_stop
    request = replace(
        request, overrides=choices[0], tests_load=True, keeps_load_length=keeps_length
    )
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
