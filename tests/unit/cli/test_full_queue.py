"""An outage that fills the ledger's queue makes settlements fail, and the results say so."""

import pytest

from chainsim.checks.money import queues as queue_check
from chainsim.report.wording.outcome.verdict import verdict
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from nodes.ledger.queues import queue_rules
from scenarios.loader import load_text
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

SCENARIO = """
schema = 6
name = "full-queue"
duration = 2027-03-01T20:00:00
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }
consensus.signatures = "fast"
validators = 4
faults = [{ kind = "crash", node = "a", at = 2027-03-01T09:30:00, for = "4h" }]
workload = [{ kind = "days" }, { kind = "log", queue = true, rows = [
  { time = "10:00", from = "a", to = "b", amount = "9.00 PKR" },
  { time = "11:00", from = "b", to = "a", amount = "1.00 PKR" },
  { time = "11:01", from = "b", to = "a", amount = "1.00 PKR" },
  { time = "11:02", from = "b", to = "a", amount = "1.00 PKR" },
] }]

[genesis]
include = "none"
currencies = ["PKR"]
parties = [
  { id = "sbp", role = "central-bank" }, { id = "a", role = "bank" }, { id = "b", role = "bank" },
]
accounts = [{ id = "a/cash", owner = "a", balance = ["9.00 PKR"] }, { id = "b/cash", owner = "b" }]
"""


@pytest.fixture(autouse=True)
def _short_queue(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (queue_rules, queue_check):
        monkeypatch.setattr(module, "MAX_WAITING_PER_PARTY", 1)


def test_closing_line_summary_and_rows_name_the_full_queue() -> None:
    scenario = load_text(SCENARIO)
    summary = summarise(scenario, build(scenario).run(), 0)
    assert summary.ok
    phrase = "the ledger's queue was full and refused 2 settlements"
    assert [row.limit for row in summary.money.details.worst] == ["queue", "queue"]
    assert phrase in verdict(summary)
    assert phrase in told(summary)


@pytest.mark.parametrize("options", [(), ("--screen",)])
def test_stress_test_counts_the_runs_with_a_full_queue(chainsim, tmp_path, options) -> None:
    file = tmp_path / "full-queue.toml"
    file.write_text(SCENARIO, "utf-8")
    starts = "faults[0].at=every:15m" if options else "faults[0].at=every:4h"
    done = chainsim("run", str(file), "--vary", starts, "--jobs", "1", *options)
    runs = "5 runs" if options else "1 run"
    assert f"In {runs}, the ledger's queue was full" in " ".join(done.stdout.split())
