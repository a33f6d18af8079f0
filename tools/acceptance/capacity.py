"""Compares ``run --limit`` with arithmetic, and repeats its result for ten times as long."""

from functools import partial
from typing import Any

from tests.simulation.studies.capacity_cases import CASES, LIMIT_US, p99_us, search
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step


def steps(scale: Scale) -> list[Step]:
    """One step per kind of bottleneck."""
    return [
        Step(f"bound/{name}", partial(_measure, name)) for name in [*CASES][: scale.of(len(CASES))]
    ]


def _measure(name: str) -> dict[str, Any]:
    case = CASES[name]
    found = search(case.settings, "10/s", "80/s")
    assert found.passed is not None
    assert found.passed.row.load_us is not None
    return {
        "name": name,
        "rate": found.passed.value,
        "setting": found.bottleneck.settings[:1],
        "p99_us": p99_us(case.settings, found.passed.value, 10 * found.passed.row.load_us),
    }


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """The repetition is ten times as long as the longest run of the search."""
    found = []
    for result in journal.matching("bound/").values():
        name, p99 = result["name"], result["p99_us"]
        case = CASES[name]
        is_close = abs(float(result["rate"].removesuffix("/s")) / case.capacity - 1) <= 0.1
        named = " ".join(result["setting"])
        found += [
            Verdict(f"{name}: capacity", f"{case.capacity:.1f}/s ± 10 %", result["rate"], is_close),
            Verdict(f"{name}: bottleneck", case.setting, named, named == case.setting),
            Verdict(
                f"{name}: p99, ten times as long", "5 s", f"{p99 / 1e6:.2f} s", p99 <= LIMIT_US
            ),
        ]
    return found
