"""Reads the option ``--rate`` of ``chainsim run``, and announces a large load.

A list of rates (``200,1000``) becomes a ``--vary``, and a range (``500..5000``) a search for the
highest rate that meets a limit.
"""

import re
from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from msgspec.structs import replace as changed

from chainsim.cli.common import output
from chainsim.cli.common.scenario_argument import load
from chainsim.cli.write_and_run.run_request import Request
from chainsim.runs.assembly.memory_limit import require_memory, steady_transaction_count
from chainsim.support.exit_codes import Refused
from chainsim.support.text.quantities import plural
from scenarios.loading.converting.load_change import first_load, rate_with_unit
from scenarios.schema import Scenario
from scenarios.syntax.changes import Purpose

RANGE: Final = ".."
LONG_RUN: Final = 10_000
"""The number of transactions from which the user is told of the load's size; about ten seconds."""
_THOUSANDS: Final = re.compile(r"[0-9],0[0-9]")
"""Matches a number such as 3,000, whose second part can't be meant as a further rate."""
_MAYBE_THOUSANDS: Final = re.compile(r"(?<![0-9.])[0-9],[0-9]{3}(?![0-9])")
"""Matches a list such as 2,500, which could also be one rate. 50,100 is far likelier a list."""


def with_rates(request: Request) -> Request:
    """Give the request's load the first value of ``--rate``. Several rates, or a range, are also
    added to its varied settings. Raises ``Refused``."""
    changes, rate = request.changes, request.changes.load.rate
    if rate is None:
        return request
    values, separator = _rates(rate)
    choices = [changed(changes, load=changed(changes.load, rate=value)) for value in values]
    request = replace(request, changes=choices[0], rates=tuple(values))
    if len(values) < 2:
        return request
    if separator == RANGE and not changes.limits:
        raise Refused(
            f"--rate {rate} searches for the highest rate that meets a limit: "
            'add --limit "p99 < 1s", or list the rates with commas. '
            "For one run whose load changes, give --stage 10s:100 --stage 10s:600 instead"
        )
    # Load the scenario with each rate, to validate them all and to find the index of the workload.
    purpose = Purpose.SEARCH if separator == RANGE else Purpose.RUN
    scenarios = [
        load(request.sources[0], changed(choice, limits=()), request.seed, purpose=purpose)
        for choice in choices
    ]
    first = first_load(scenarios[0])
    assert first is not None, "the loader refuses the option without a load"
    varied = f"workload[{first[0]}].rate={separator.join(values)}"
    return replace(request, vary=(*request.vary, varied))


def _rates(text: str) -> tuple[list[str], str]:
    """The values of ``--rate`` with their units, and the separator between them."""
    if _THOUSANDS.search(text):
        raise Refused(f"--rate {text}: commas separate rates, so write a rate without them")
    separator = RANGE if RANGE in text else ","
    values = [value.strip() for value in text.split(separator)]
    if separator == RANGE and (len(values) != 2 or "," in text):
        raise Refused(f"--rate {text}: expected a list like 200,1000, or one range like 500..5000")
    if len(values) == 2 and (number := _MAYBE_THOUSANDS.search(text)):
        listed = number[0].split(",")
        output.note(
            f"warning: --rate {text}: a comma separates two rates, so this tests "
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
