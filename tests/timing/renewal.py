"""Derives the slow tests from measurements.

A test is often quick only because an earlier one has filled a cache or set up a shared fixture. So
the quick tests are measured again by themselves, until no further test turns out to be slow.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable
from pathlib import Path

from tests.timing import slow_list
from tests.timing.plugin import Measurement
from tests.timing.slow_list import Seconds, file_of, function_of

CPU_LIMIT_S = 0.02
ELAPSED_LIMIT_S = 0.2
"""The limit for a test that mostly waits. It is higher because real time varies more."""
WARM_UP_PER_TEST_S = 0.004
"""The time that each quick test of a file adds to the file's allowance for shared set-up."""
MAX_WARM_UP_S = 0.4
NOISE_S = 0.03
"""The allowance of every file, so that tests near the limit don't cause round after round."""
MAX_ROUNDS_PER_FUNCTION = 3
"""A function with a further slow case in this many rounds is slow as a whole: its cases share a
costly set-up, and would otherwise take a round each."""

Measure = Callable[[list[str], str], list[Measurement]]
"""Runs the tests in the given paths that an expression for pytest's ``-m`` selects."""


def renew(root: Path, paths: list[str], measure: Measure) -> None:
    """Replaces the entries for ``paths`` in the saved list, and drops those of deleted files."""
    before = slow_list.read(root)
    kept = {
        test: seconds
        for test, seconds in before.items()
        if (root / file_of(test)).exists() and not _is_within(test, paths)
    }
    everything = measure(paths, "slow or not slow")
    tests = [measurement.test for measurement in everything]
    slow = _over_limit(everything)
    for measurement in everything:
        earlier_s = slow_list.listed_seconds(before, measurement.test)
        if not measurement.passed and earlier_s is not None:
            slow[measurement.test] = earlier_s

    selected = paths
    rounds: Counter[str] = Counter()
    while True:
        slow_list.write(root, kept | slow_list.merge_cases(slow, tests))
        quick = measure(selected, "not slow")
        further = _over_allowance(quick)
        slow |= further
        for function, seconds in {function_of(test): further[test] for test in further}.items():
            rounds[function] += 1
            if rounds[function] == MAX_ROUNDS_PER_FUNCTION:
                slow |= {case.test: seconds for case in quick if function_of(case.test) == function}
        if further:
            selected = sorted({file_of(test) for test in further})
        elif selected != paths:
            selected = paths  # files share caches too, so the last round has all of them
        else:
            return


def _is_within(test: str, paths: list[str]) -> bool:
    return any(Path(file_of(test)).is_relative_to(path) for path in paths)


def _over_limit(measurements: list[Measurement]) -> Seconds:
    slow = {}
    for measurement in measurements:
        if measurement.is_exempt or not measurement.passed:
            continue
        if measurement.cpu_s > CPU_LIMIT_S:
            slow[measurement.test] = measurement.cpu_s
        elif measurement.elapsed_s > ELAPSED_LIMIT_S:
            slow[measurement.test] = measurement.elapsed_s
    return slow


def _over_allowance(quick: list[Measurement]) -> Seconds:
    """Returns the tests over the limit, in the files where these exceed the allowance.

    Without an allowance, each round would pass a file's set-up on to the next test, until even a
    set-up that is cheap for so many tests had made all of them slow.
    """
    by_file = defaultdict(list)
    for measurement in quick:
        by_file[file_of(measurement.test)].append(measurement)
    slow = {}
    for measurements in by_file.values():
        over_limit = _over_limit(measurements)
        excess_s = sum(seconds - CPU_LIMIT_S for seconds in over_limit.values())
        warm_up_s = min(WARM_UP_PER_TEST_S * len(measurements), MAX_WARM_UP_S)
        if excess_s > warm_up_s + NOISE_S:
            slow |= over_limit
    return slow
