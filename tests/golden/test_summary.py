"""Golden summaries of a passing and a failing run, at two terminal widths."""

import io
from collections.abc import Callable

import msgspec
import pytest
from rich.console import Console

from chainsim.report.terminal.summary import print_summary
from chainsim.results.values.money.market import Settlement
from chainsim.results.values.summary import (
    Baseline,
    CheckLine,
    ExpectationLine,
    Finality,
    FirstViolation,
    MisbehaviourLine,
    NodeLine,
    Pace,
    RunSummary,
    WatcherLine,
    from_json,
    to_json,
)
from scenarios.tables.metrics import METRICS
from tests.golden.sample_summary import GOOD, auction

pytestmark = pytest.mark.slow

BAD = msgspec.structs.replace(
    GOOD,
    watchers=(
        WatcherLine(
            id="auditor",
            height=60,
            receipts=1200,
            balances=1,
            committee_changes=1,
            liars=("mof", "sbp"),
            skipped=5,
            stopped="two histories are certified",
        ),
    ),
    ok=False,
    exit_code=3,
    checks=(
        CheckLine(name="agreement", kind="safety", ok=False, detail="two digests at height 12"),
    ),
    expectations=(
        ExpectationLine(name="min_height", ok=False, wanted="at least 999", got="212"),
        ExpectationLine(
            name="workload[0].steps[0] X of a", ok=True, wanted="OK", got="OK", subject="step"
        ),
        ExpectationLine(name="workload[0].steps[1] X of a", ok=False, wanted="OK", got="E_DUP"),
    ),
    misbehaviour=(MisbehaviourLine(node="exchange-c", kind="conflicting-commit", evidence="x"),),
    settlement=Settlement(auctions=(auction(differs=True),)),
    finality_us=Finality(),
    finality_stages_us={},
    beside=Baseline(
        disturbed=Pace(
            submitted=9, final=0, throughput_per_hour=0, finality_us=Finality(), view_changes=7
        ),
        undisturbed=Pace(
            submitted=9,
            final=9,
            throughput_per_hour=1830,
            finality_us=Finality(p50=104_000, p99=141_000, max=150_000),
            view_changes=0,
        ),
        digest="cd" * 32,
    ),
    nodes=(
        NodeLine(id="mof", role="ministry", city="islamabad", up=False, height=9, view=0),
        NodeLine(
            id="sbp",
            role="central-bank",
            city="karachi",
            up=True,
            height=212,
            view=1,
            active=False,
            waits_for="1 more VIEW-CHANGE for view 2",
        ),
        NodeLine(id="bank-a", role="bank", city="karachi", up=True, height=200, view=1),
    ),
    first_violation=FirstViolation(
        check="agreement",
        at_us=12_300_000,
        node="sbp",
        height=12,
        meaning="somebody was paid on one chain and not on the other",
    ),
)

REPLAY = [("replay", f".venv/bin/python -m chainsim replay {GOOD.run_dir} --verify")]


def frame(summary: RunSummary, width: int, encoding: str = "utf-8") -> str:
    raw = io.BytesIO()
    stream = io.TextIOWrapper(raw, encoding=encoding)
    console = Console(file=stream, width=width, highlight=False, color_system=None)
    print_summary(console, summary, REPLAY)
    stream.flush()
    text = raw.getvalue().decode(encoding)
    return "".join(line.rstrip() + "\n" for line in text.splitlines())


@pytest.mark.parametrize("width", [80, 160])
@pytest.mark.parametrize(("name", "summary"), [("good", GOOD), ("bad", BAD)])
def test_summary_fits_the_width_and_matches_golden_file(
    golden: Callable[[str, str], None], name: str, summary: RunSummary, width: int
) -> None:
    text = frame(summary, width)
    folded = [line for line in text.splitlines() if "replay" not in line]
    assert max(map(len, folded)) <= width
    golden(f"summary-{name}-{width}.txt", text)


def test_summary_uses_ascii_symbols_on_an_ascii_terminal() -> None:
    text = frame(BAD, 80, encoding="ascii")
    assert "X FAILS" in text
    assert "equal: all" not in text


def test_interrupted_summary_shows_safety_violations_but_no_unmet_expectations() -> None:
    unseen = CheckLine(name="sometimes", kind="coverage", ok=False, detail="never saw crash")
    violation = FirstViolation(check="sometimes", at_us=1, node="", height=0, meaning="never")
    cut = msgspec.structs.replace(
        BAD,
        exit_code=130,
        ended="interrupted",
        checks=(*GOOD.checks, unseen),
        first_violation=violation,
    )
    text = frame(cut, 80)
    assert "interrupted; what was done so far is kept, but expectations are not judged" in text
    assert "FAILS" not in text
    assert "First violation" not in text
    broken = msgspec.structs.replace(cut, checks=BAD.checks, first_violation=BAD.first_violation)
    assert "First violation: agreement at 12.3 s" in frame(broken, 80)


def test_summary_does_not_wrap_the_suggested_command() -> None:
    assert any(line.endswith("--verify") for line in frame(GOOD, 40).splitlines())


def test_summary_renders_identically_after_a_json_round_trip() -> None:
    again = from_json(to_json(GOOD).encode())
    assert frame(again, 80) == frame(GOOD, 80)


def test_an_older_summary_loses_only_the_note_that_repeats_its_liveness_check() -> None:
    check = CheckLine(name="liveness", kind="liveness", ok=True, judged=False, detail="too short")
    notes = ("liveness is not judged: too short", "the run ends without a quorum")
    stored = msgspec.structs.replace(GOOD, checks=(check,), notes=notes)
    assert from_json(to_json(stored).encode()).notes == notes[1:]


def test_an_older_summary_gets_the_figures_of_its_limits_from_their_names() -> None:
    names = ("metric finality_p99", "metric till.total", "receipts BID OK")
    lines = tuple(ExpectationLine(name=name, ok=True, wanted="1", got="1") for name in names)
    loaded = from_json(to_json(msgspec.structs.replace(GOOD, expectations=lines)).encode())
    titles = [line.title for line in loaded.expectations]
    assert titles == [METRICS["finality_p99"].label, "till.total", "receipts BID OK"]
