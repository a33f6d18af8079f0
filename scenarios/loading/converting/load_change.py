"""Applies a ``LoadChange``, which makes a run a load test.

It changes the *load*: the scenario's first workload that sends transactions at a steady rate. For
example, the rate 500 and the duration 20s make it send 500 a second for 20 seconds. This only sets
ordinary fields, so a saved scenario repeats the run. A setting of the same field wins.

A rate alone changes only the rate, because a shorter load could miss a fault or other business
and so pass a limit. The exception is the *sandbox*, the built-in scenario that runs if the user
names none: it has nothing to miss, and gets a short load.

``read`` is the result of the previous phase of loading. Its ``applied`` collects notes for the
user; its ``overridden`` lists the fields that were set.
"""

import re
from typing import Final

from msgspec.structs import replace

from nodes.ledger.instruments.registry import LATEST_YEAR
from scenarios.calendar.opening_hours import total_us
from scenarios.errors import ScenarioError, ScenarioErrors, quoted
from scenarios.loading.converting.run_length import length_problem
from scenarios.loading.reading.phase import Read, is_within
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario
from scenarios.syntax.changes import SANDBOX, Purpose, Wording
from scenarios.syntax.field_remedies import is_ramp
from scenarios.values.units import (
    UnitError,
    parse_duration,
    parse_rate,
    parse_rate_or_zero,
    show_duration,
    show_rate,
)
from scenarios.workload.rate_profile import LoadStage
from scenarios.workload.steady import MAX_SUBMISSIONS, Steady

DEFAULT_US: Final = 10_000_000
"""The length of the sandbox's load if none is given."""
MIN_US: Final = 2_000_000
"""The minimum length of the load. In less time, latency doesn't settle, so even a light load would
seem too high."""
MAX_IMPLIED_COUNT: Final = 1_000_000
"""The maximum number of transactions in a load whose length the user hasn't given. A file's load
may last for days, so a higher rate could start a run of many hours by accident."""
SANDBOX_WINDOW: Final = 512
"""The number of unanswered requests that each client of the sandbox may have at a given rate. With
the usual 64, the clients could send only about 800 a second."""
WINDOW: Final = "genesis.policies.request_window"
_BARE_NUMBER: Final = re.compile(r"[0-9]+(\.[0-9]+)?")


def rate_with_unit(text: str, unit: str = "s") -> str:
    """A given rate as a scenario writes it: a bare number is a rate per ``unit``."""
    text = text.strip()
    return f"{text}/{unit}" if _BARE_NUMBER.fullmatch(text) else text


def first_load(scenario: Scenario) -> tuple[int, Steady] | None:
    """The first workload that has a rate, with its index."""
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Steady):
            return index, workload
    return None


def load_end_us(scenario: Scenario) -> int:
    """Return the time by which the load has sent its last transaction; 0 without a load."""
    first = first_load(scenario)
    return first[1].stop + first[1].lasts_us if first else 0


def awaited_end_us(scenario: Scenario, read: Read) -> int:
    """The end of a load that the run must be lengthened to outlast; 0 if the run keeps its length.
    A longer run could pass a limit, so a rate alone lengthens only the sandbox."""
    first = first_load(scenario)
    if first is None or not read.applied.load:
        return 0
    may_change_length = _gives_length(read) or read.request.name == SANDBOX
    return load_end_us(scenario) if may_change_length or first[1].stop > scenario.duration else 0


def _gives_length(read: Read) -> bool:
    """Whether an option says how long the load lasts."""
    return read.applied.load.duration is not None or bool(read.applied.load.stages)


def outlasts_faults(read: Read) -> bool:
    """Whether the load lasts beyond the added faults, because the user has given only its rate."""
    return read.request.name == SANDBOX and bool(read.applied.load) and not _gives_length(read)


def apply(scenario: Scenario, read: Read) -> Scenario:
    """The scenario with the load that the options ask for. Raises ``ScenarioErrors``."""
    if not read.applied.load:
        return scenario
    if (first := first_load(scenario)) is None:
        problem = (
            f"{scenario.name} has no workload with a rate; add one, "
            f"or leave out the scenario to use {SANDBOX}"
        )
        raise _load_error(read, problem)
    index, load = first
    load = _with_rate_and_length(scenario, load, f"workload[{index}]", read)
    _require_sensible_size(scenario, load, f"workload[{index}]", read)
    workloads = (*scenario.workload[:index], load, *scenario.workload[index + 1 :])
    if others := sum(isinstance(workload, Steady) for workload in workloads) - 1:
        others_keep = "1 other workload keeps its" if others == 1 else f"{others} others keep their"
        read.applied.notes.append(f"The load is workload[{index}]; {others_keep} rate.")
    scenario = replace(scenario, workload=workloads, load_test=True)
    is_whole_run_chosen = "duration" in read.overridden or (
        "stop_early" in read.overridden and not scenario.stop_early
    )
    if read.request.name == SANDBOX and not is_whole_run_chosen:
        # The sandbox idles for most of its two minutes, which would dilute uptime and costs.
        scenario = replace(scenario, ends_with_load=True, stop_early=True)
    sets_rate = read.applied.load.rate is not None or read.applied.load.stages
    if sets_rate and read.request.name == SANDBOX and not is_within(WINDOW, read.overridden):
        policies = replace(scenario.genesis.policies, request_window=SANDBOX_WINDOW)
        scenario = replace(scenario, genesis=replace(scenario.genesis, policies=policies))
        read.applied.notes.append(
            f"For this load, each client may have up to {SANDBOX_WINDOW} requests open at once."
        )
    return scenario


def _with_rate_and_length(scenario: Scenario, load: Steady, path: str, read: Read) -> Steady:
    """Return ``load`` with the rate and length from the options. ``path`` is its field path."""
    rate, length_us = _rate_and_length(read)
    if rate and f"{path}.rate" not in read.overridden:
        load = load.at_rate(rate)
    if stages := _stages(read):
        length_us = sum(stage.for_ for stage in stages)
    length_us = length_us or _default_length_us(path, read)
    if length_us is None or (f"{path}.stop" in read.overridden and not stages):
        return load
    # A load that starts while the market is closed waits for the opening.
    extended = replace(load, stop=max(load.stop, scenario.duration))
    first = next(extended.each_period(hours_of(scenario), real_weeks_of(scenario)), None)
    start_us = first[0] if first else load.start
    load = replace(load, stop=start_us + length_us)
    if stages:
        load = replace(load, start=start_us, stages=stages, rate=max(each.rate for each in stages))
    elif (profile := load.profile()) and load.stop < profile.end_us:
        stated = show_duration(profile.end_us - start_us)
        problem = f"the stages last {stated}; replace them with {read.applied.wording.stage}"
        raise _load_error(read, problem, is_of_length=True)
    _require_reachable(scenario, load.stop, read)
    open_us = total_us(load.periods(hours_of(scenario), real_weeks_of(scenario)))
    if 0 < open_us < length_us:
        read.applied.notes.append(
            f"The load pauses while the market is closed, so it runs for {show_duration(open_us)} "
            f"of the {show_duration(length_us)}."
        )
    return load


def _default_length_us(path: str, read: Read) -> int | None:
    """The length of the load at ``path`` if none is given; None if it stays as it is."""
    if read.request.name != SANDBOX or f"{path}.stages" in read.overridden:
        return None
    # A short load could miss the faults and the business that a setting has put into the sandbox.
    for field in read.overridden:
        if is_within(field, ("faults", "steps", "workload")) and not field.startswith(f"{path}."):
            return None
    is_rate_searched = Purpose.SEARCH in read.request.purpose and f"{path}.rate" in read.overridden
    # A search lengthens its loads when it must, but they have to meet an added fault at once.
    return MIN_US if is_rate_searched and not read.applied.lines else DEFAULT_US


def _rate_and_length(read: Read) -> tuple[int | None, int | None]:
    """The hourly rate and the length that the options give. Raises ``ScenarioErrors``."""
    given = read.applied.load
    try:
        rate = None if given.rate is None else parse_rate(rate_with_unit(given.rate))
    except UnitError as error:
        problem, stage = str(error), read.applied.wording.stage
        if is_ramp(str(given.rate)):
            problem += f"; for a load that changes, give {stage} 10s:100 {stage} 10s:600 instead"
        raise _load_error(read, problem) from None
    try:
        length_us = None if given.duration is None else parse_duration(given.duration)
    except UnitError as error:
        raise _load_error(read, str(error), is_of_length=True) from None
    if length_us is not None and length_us < MIN_US:
        problem = f"expected at least {show_duration(MIN_US)}; a shorter load shows no steady rate"
        raise _load_error(read, problem, is_of_length=True)
    return rate, length_us


def _stages(read: Read) -> tuple[LoadStage, ...]:
    """The given stages, parsed. Raises ``ScenarioErrors``."""
    stages = []
    for text in read.applied.load.stages:
        length, colon, rate = text.partition(":")
        try:
            if not (colon and parse_duration(length)):
                raise UnitError("expected a length above zero and a rate, like 20s:100")
            per_hour = parse_rate_or_zero(rate_with_unit(rate))
            stages.append(LoadStage(for_=parse_duration(length), rate=per_hour))
        except UnitError as error:
            problem = ScenarioError(f"{read.applied.wording.stage} {quoted(text)}", str(error))
            raise ScenarioErrors(read.request.name, [problem]) from None
    return tuple(stages)


def _require_reachable(scenario: Scenario, stop_us: int, read: Read) -> None:
    """Raise ``ScenarioErrors`` if ``stop_us`` is later than any run can last. Call this before
    listing the load's periods of opening hours, of which there would be too many."""
    if not _gives_length(read):
        return
    weeks = real_weeks_of(scenario)
    if weeks and weeks.date_at(stop_us).year > LATEST_YEAR:
        example = f"{read.applied.wording.duration} 20s"
        problem = f"the load must end by the year {LATEST_YEAR}; shorten it, as in {example}"
        raise _load_error(read, problem, is_of_length=True)
    if problem := length_problem(replace(scenario, duration=stop_us, plan_until=None)):
        raise _load_error(read, problem, is_of_length=True)


def _require_sensible_size(scenario: Scenario, load: Steady, path: str, read: Read) -> None:
    """Raises ``ScenarioErrors`` if a load is too large to run, or too small to have a rate."""
    count = load.steady_count(hours_of(scenario), real_weeks_of(scenario))
    planned = f"at {show_rate(load.rate)}, the load would send"
    wording = read.applied.wording
    remedy = f"{wording.rate} or {wording.duration}"
    if load.stages:
        planned, remedy = "the load would send", "the rates or the lengths of its stages"
    has_given_length = _gives_length(read) or f"{path}.stop" in read.overridden
    # A search runs the whole load only at some of its rates, and checks the size of those runs.
    if count > MAX_IMPLIED_COUNT and not (
        has_given_length or Purpose.SEARCH in read.request.purpose
    ):
        raise _load_error(read, too_long_problem(load.rate, count, wording))
    if count > MAX_SUBMISSIONS:
        problem = f"{planned} {count:,} transactions, but the limit is {MAX_SUBMISSIONS:,}; lower"
    elif count < 2 * load.each and load.start < load.stop:  # fewer than two transfers or trades
        problem = f"{planned} too little to measure a rate; raise"
    else:
        return
    raise _load_error(read, f"{problem} {remedy}")


def too_long_problem(per_hour: int, count: int, wording: Wording) -> str:
    """The refusal of a load with more than ``MAX_IMPLIED_COUNT`` transactions."""
    return (
        f"at {show_rate(per_hour)}, the whole load would send {count:,} transactions; lower "
        f"{wording.rate}, or give the load's length with {wording.duration}, which allows more "
        f"than {MAX_IMPLIED_COUNT:,}"
    )


def _load_error(read: Read, problem: str, *, is_of_length: bool = False) -> ScenarioErrors:
    """An error at what the user has given: the stages, or else the rate or the duration."""
    given, wording = read.applied.load, read.applied.wording
    if given.stages:
        place = f"{wording.stage} {quoted(','.join(given.stages))}"
    elif given.rate is not None and not (is_of_length and given.duration is not None):
        place = f"{wording.rate} {quoted(given.rate)}"
    else:
        place = f"{wording.duration} {quoted(str(given.duration))}"
    return ScenarioErrors(read.request.name, [ScenarioError(place, problem)])
