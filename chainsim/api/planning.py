"""The public functions for planning a network: ``seats``, ``costs`` and ``capacity``.

A *seat* is a place in the validator set. Invalid input raises ``Refused``.
``temporary_permissions`` lets the ``command`` of an external protocol run only during the call that
names it. ``trusted_code`` names the Python code that a stored folder's scenario may import.
"""

from collections.abc import Iterable, Mapping
from datetime import timedelta
from numbers import Integral

from chainsim.api import loading
from chainsim.api.arguments import (
    MAX_JOBS,
    MAX_VARIED_SEEDS,
    changes_of,
    load_with_warnings,
    time_limit_s,
    whole_number,
)
from chainsim.api.capacity import Capacity, search_capacity
from chainsim.api.costs import Costs, price
from chainsim.api.loading import Source
from chainsim.api.seats import Seats
from chainsim.api.values import Settings, as_text
from chainsim.studies.planning.trades import Kind
from chainsim.studies.planning.variation import Point
from chainsim.support.text.hints import public_function
from chainsim.support.user_warnings import warn_of_scenario
from chainsim.users_protocols.external import commands
from scenarios.schema import Scenario
from scenarios.syntax.changes import Purpose


@public_function
def seats(
    scenario: Source,
    settings: Settings = (),
    *,
    add: Iterable[str] = (),
    remove: Iterable[str] = (),
    move: Mapping[str, str] | Iterable[str] = (),
    command: str | None = None,
    protocol: str | type | None = None,
    validators: int | None = None,
    trusted_code: str = "",
) -> Seats:
    """Finds who can halt or fork a network, and its downtime per year, like ``chainsim seats``.

    Changes are written as ``add=["bank:dubai"]``, ``remove=["sbp"]``, ``move={"sbp": "lahore"}``.

    The result describes the scenario's validator set under the name ``current``, and after such
    changes a second set, named ``changed``. Its ``report`` has the fields of ``--json``. It neither
    passes nor fails; for a verdict, call ``run`` with expectations.
    """
    if isinstance(move, Mapping):
        move = [f"{id_}:{city}" for id_, city in move.items()]
    changes = (
        [change] if isinstance(change, str) else list(map(str, change))
        for change in (add, remove, move)
    )
    with commands.temporary_permissions(), loading.guard_if_stored(scenario, trusted_code):
        loaded, _ = load_with_warnings(
            scenario, changes_of(settings, protocol, validators), None, command, to_run=False
        )
        result = Seats(loaded, *changes)
    for warning in result.warnings:
        warn_of_scenario(warning)
    return result


@public_function
def costs(
    scenario: Source,
    settings: Settings = (),
    *,
    trades: int | str | None = None,
    kind: Kind | None = None,
    years: int | None = None,
    market_hours: float | None = None,
    business_days: int | None = None,
    command: str | None = None,
    protocol: str | type | None = None,
    validators: int | None = None,
    trusted_code: str = "",
) -> Costs:
    """Measures traffic, disk space and CPU work; the arguments are the options of
    ``chainsim costs``. A number of ``trades`` is per business day.

    The result's ``report`` has the fields of ``--json``. It also has its ``assumptions``, and the
    ``total`` of all years.
    """
    is_count = isinstance(trades, Integral)  # A text names its own unit of time.
    unit = "/day" if is_count else ""
    volume = None if trades is None else f"{trades}{unit}"
    with commands.temporary_permissions(), loading.guard_if_stored(scenario, trusted_code):
        loaded, _ = load_with_warnings(
            scenario, changes_of(settings, protocol, validators), None, command
        )
        loaded = loading.adapt_for_full_runs(loaded, warn_of_scenario)
        source = f"the scenario {loaded.name}"
        if loaded.expect.checks:
            warn_of_scenario("expect.checks is not applied; chainsim.run applies it")
        return price(loaded, source, volume, kind, years, market_hours, business_days)


@public_function
def capacity(
    scenario: Source,
    path: str,
    low: object,
    high: object,
    limit: str,
    settings: Settings = (),
    *,
    seed: int | None = None,
    seeds: int = 1,
    jobs: int = 1,
    burst: bool = False,
    time: str | timedelta | None = None,
    command: str | None = None,
    protocol: str | type | None = None,
    validators: int | None = None,
    faults: str | Iterable[str] = (),
) -> Capacity:
    """Finds the highest value of the setting ``path`` that meets ``limit`` and can be sustained,
    like ``run --vary PATH=LOW..HIGH --limit LIMIT``. After Ctrl-C, the attribute ``so_far`` of the
    ``KeyboardInterrupt`` has the bounds found, if any value was already tested. After ``time``,
    the result has these bounds, and no ``holds_up_to``.

    In the result, ``holds_up_to`` is the highest value that met the limit, such as "152/s", and
    ``fails_at`` is the lowest that didn't. ``details`` names the bottleneck, and ``table`` lists
    the runs, each with any ``failure``. If no value passes, ``holds_up_to`` is None and the result
    is false. It is also None if ``time`` runs out, which makes ``is_finished`` false.
    """
    seeds = whole_number("seeds", seeds, MAX_VARIED_SEEDS)
    jobs = whole_number("jobs", jobs, MAX_JOBS)
    fixed, ends = (
        changes_of(settings, protocol, validators, faults),
        (as_text(low, path), as_text(high, path)),
    )

    def load(trial_seed: int | None, point: Point) -> Scenario:
        chosen = seed if trial_seed is None else trial_seed
        return loading.load(
            scenario,
            fixed.with_settings(point),
            chosen,
            purpose=Purpose.SEARCH,
            command=command,
            to_run=True,
        )

    with commands.temporary_permissions():
        # Load once here, so that warnings are issued once and not for every trial.
        load_with_warnings(scenario, fixed.with_settings([f"{path}={ends[0]}"]), seed, command)
        return search_capacity(
            load,
            path,
            ends,
            [limit],
            seeds=seeds,
            jobs=jobs,
            burst=burst,
            limit_s=time_limit_s(time),
        )
