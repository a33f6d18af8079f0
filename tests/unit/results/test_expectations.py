"""Exit codes of runs, and the actual values that expectations report."""

import msgspec
import pytest

from chainsim.checks.base import CheckResult, Kind
from chainsim.results.judging.expectations import Facts, evaluate, exit_code
from chainsim.results.values.measured import Measured
from scenarios import loader
from scenarios.tables.expect_spec import Expect, ExpectMetric
from tests.unit.checks.story import Act, Story, executed, judge
from tests.unit.results.traces import final, measured, sent, wanted

SCENARIO = loader.load_text('schema = 6\nname = "x"\nduration = "1s"\nvalidators = 4\n')


def facts(checks: tuple[CheckResult, ...] = (), **metrics: int) -> Facts:
    return Facts(
        checks=checks,
        figures=measured().figures | {name: Measured(name, it) for name, it in metrics.items()},
        receipts=(),
        submissions=(),
        committees=(),
        balance=lambda *_: 0,
    )


def outcome(expect: Expect, broken: str, height: int = 5, *, interrupted: bool = False) -> int:
    kinds: tuple[Kind, ...] = ("safety", "liveness", "money", "coverage")
    checks = tuple(CheckResult(kind, kind, kind not in broken.split(), "") for kind in kinds)
    found = msgspec.structs.replace(facts(checks, height=height), interrupted=interrupted)
    scenario = msgspec.structs.replace(SCENARIO, expect=expect)
    return exit_code(scenario, found, evaluate(scenario, found))


@pytest.mark.parametrize(
    ("safety", "liveness", "broken", "met", "code"),
    [
        ("holds", "recovers", "", True, 0),
        ("holds", "recovers", "", False, 1),
        ("holds", "recovers", "coverage", True, 1),
        ("holds", "recovers", "liveness", False, 4),
        ("holds", "recovers", "safety liveness", False, 3),
        ("holds", "recovers", "money", True, 3),
        ("violated", "recovers", "safety", True, 0),
        ("violated", "recovers", "", True, 1),
        ("violated", "recovers", "safety liveness", True, 4),
        ("violated", "ignore", "safety liveness", True, 0),
        ("ignore", "recovers", "safety money", True, 0),
        ("ignore", "recovers", "", True, 0),
        ("ignore", "recovers", "safety", False, 1),
        ("ignore", "recovers", "safety liveness", True, 4),
        ("holds", "stalls", "liveness", True, 0),
        ("holds", "stalls", "", True, 1),
        ("holds", "ignore", "liveness", True, 0),
        ("holds", "ignore", "", True, 0),
    ],
)
def test_exit_code_follows_from_violations_and_expectations(
    safety: str, liveness: str, broken: str, met: bool, code: int
) -> None:
    expect = Expect(
        safety=safety,  # type: ignore[arg-type]
        liveness=liveness,  # type: ignore[arg-type]
        min_height=5,
        sometimes=("view-change",),
    )
    assert outcome(expect, broken, 5 if met else 4) == code


@pytest.mark.parametrize("broken", ["", "safety", "liveness", "coverage"])
def test_interrupted_run_exits_130_regardless_of_violations(broken: str) -> None:
    assert outcome(Expect(), broken, interrupted=True) == 130


def got(expect: Expect, found: Facts) -> str:
    """The actual value reported by the last expectation."""
    return evaluate(msgspec.structs.replace(SCENARIO, expect=expect), found)[-1].got


@pytest.mark.parametrize(
    ("p99_us", "text"),
    [(189_135, "189.1 ms"), (1_000_000, "1 s"), (1_000_001, "1000001us"), (2_345_678, "2.35 s")],
)
def test_expectation_rounds_a_duration_unless_that_hides_a_failure(p99_us: int, text: str) -> None:
    found = facts(height=1, finality_p99=p99_us)
    assert got(Expect(finality_p99=1_000_000), found) == text
    metric = ExpectMetric(name="finality_p99", op="<=", value="1s")
    assert got(Expect(metric=(metric,)), found) == text


@pytest.mark.parametrize(
    ("sign", "bound", "met"),
    [
        ("<=", "1ms", False),  # 8 of 10 requests are still pending after 90 us
        ("<", "1ms", False),
        ("==", "90us", False),
        (">=", "90us", True),
        (">", "90us", True),
        ("!=", "90us", True),
        (">=", "1ms", False),
    ],
)
def test_expectation_treats_finality_of_pending_requests_as_a_lower_bound(
    sign: str, bound: str, met: bool
) -> None:
    records = *wanted(*[10] * 10), sent(10, 1), sent(10, 2), final(11, 1), final(11, 2)
    found = msgspec.structs.replace(facts(), figures=measured(*records, end_us=100).figures)
    metric = ExpectMetric(name="finality_p99", op=sign, value=bound)
    row = evaluate(msgspec.structs.replace(SCENARIO, expect=Expect(metric=(metric,))), found)[-1]
    assert (row.ok, row.got) == (met, "at least 90 us")
    assert got(Expect(finality_p99=1000), found) == "at least 90 us"


def test_expectation_formats_throughput_per_second() -> None:
    metric = ExpectMetric(name="throughput", op=">=", value="10/s")
    assert got(Expect(metric=(metric,)), facts(throughput=44_281)) == "12.3/s"


def test_sometimes_expectation_names_the_events_that_never_happened() -> None:
    names = ("view-change", "block", "crash")
    story = Story()
    block = executed(5, "v0", story.block(1, [Act("alice", 1)]))
    check = judge("sometimes", story.context(sometimes=names), [block], story.end(9))
    assert got(Expect(sometimes=names), facts((check,))) == "no view-change, no crash"


@pytest.mark.parametrize(("sign", "met"), [(">=", True), (">", False), ("!=", False)])
def test_share_that_is_a_lower_bound_need_not_grow(sign: str, met: bool) -> None:
    assert Measured("final_by_value_date_ppm", 0, True, 1_000_000).meets(sign, 0) is met
