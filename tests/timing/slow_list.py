"""The list of slow tests: a line for each test file, and below it seconds and name of each test."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from pathlib import Path

SAVED = Path("tests/measured/slow_tests.txt")
"""The place of the list, relative to pytest's root folder."""
HEADER = (
    "# The slow tests, with their seconds. `make test-times` writes this file.\n"
    "# A name without [parameters] stands for all cases, and has the time of the slowest.\n"
)

Seconds = dict[str, float]
"""Times by pytest's node id, such as ``tests/test_a.py::test_b[case]``."""


def file_of(test: str) -> str:
    return test.partition("::")[0]


def function_of(test: str) -> str:
    return test.partition("[")[0]


def listed_seconds(slow: Seconds, test: str) -> float | None:
    """Returns the time of a test that is listed by itself or by its function, otherwise None."""
    return slow.get(test, slow.get(function_of(test)))


def read(root: Path) -> Seconds:
    """Reads the list; without one, no test is slow."""
    path = root / SAVED
    if not path.exists():
        return {}
    slow, file = {}, ""
    for line in path.read_text("utf-8").splitlines():
        if line.startswith(" "):
            seconds, name = line.split(maxsplit=1)
            slow[f"{file}::{name}"] = float(seconds)
        elif not line.startswith("#"):
            file = line
    return slow


def write(root: Path, slow: Seconds) -> None:
    by_file = defaultdict(list)
    for test, seconds in sorted(slow.items()):
        file, _, name = test.partition("::")
        rounded = float(f"{seconds:.1g}")  # further digits are noise, and would fill each diff
        by_file[file].append(f" {rounded:4g} {name}\n")
    sections = (f"{file}\n{''.join(lines)}" for file, lines in by_file.items())
    (root / SAVED).write_text(HEADER + "".join(sections), encoding="utf-8")


def merge_cases(slow: Seconds, tests: Collection[str]) -> Seconds:
    """Replaces the cases of each function by one entry, if all its cases in ``tests`` are slow."""
    with_quick_case = {function_of(test) for test in tests if test not in slow}
    merged: Seconds = {}
    for test, seconds in slow.items():
        name = test if function_of(test) in with_quick_case else function_of(test)
        merged[name] = max(seconds, merged.get(name, 0))
    return merged
