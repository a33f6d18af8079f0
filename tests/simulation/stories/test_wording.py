"""No figure, tone or exit code depends on wording, and no name is taken for a word."""

import json
import subprocess
import sys

import pytest

from chainsim.dashboard.model.facts import run_info
from chainsim.results.values.summary import to_json
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text
from tests.simulation.stories.nonsense import facts_of
from tests.sources import ROOT

pytestmark = pytest.mark.slow

NO_QUORUM = """
schema = 6
name = "no-quorum"
calendar.day = "20s"
duration = "12s"
validators = [
  { id = "backup", role = "other" }, { id = "down", role = "other" },
  { id = "links", role = "other" },
]
consensus = { protocol = "raft", signatures = "fast" }
workload = [{ kind = "requests", arrivals = "even", rate = "2/s", stop = "4s" }]
faults = [{ kind = "crash", nodes = ["backup", "down"], at = "2s" }]
"""
PARTITION = """
schema = 6
name = "partition"
calendar.day = "20s"
duration = "40s"
validators = 4
consensus = { protocol = "qbft", signatures = "fast" }
workload = [{ kind = "transfers", arrivals = "even", rate = "1/s", stop = "8s" }]
faults = [
  { kind = "partition", groups = [["v0", "v1"], ["v2", "v3"]], at = "2s", for = "12s" },
  { kind = "byzantine", node = "v3", behaviour = "equivocate", at = "39s" },
]
expect = { max_view_changes = 0 }
"""
MISSED_OFFER = """
schema = 6
name = "missed-offer"
duration = 2027-11-02T20:00:00
validators = 4
consensus = { signatures = "fast" }
calendar = { start = 2027-11-01, day = "24h", hours = "09:00-17:00" }
expect = { beside = "undisturbed", refusals = "report" }
faults = [
  { kind = "crash", node = "jade", at = 2027-11-01T09:15:00, for = "8h" },
  { kind = "crash", nodes = ["v1", "v2"], at = 2027-11-01T16:40:00, for = "1h" },
]

[genesis]
include = "none"
currencies = ["KES"]
parties = [
  { id = "mof", role = "ministry" }, { id = "cb", role = "central-bank" },
  { id = "ivy", role = "bank" }, { id = "jade", role = "bank" },
]
accounts = [
  { id = "mof/cash", owner = "mof" },
  { id = "ivy/main", owner = "ivy", balance = ["1000000.00 KES"] },
  { id = "jade/main", owner = "jade", balance = ["1000000.00 KES"] },
]

[[genesis.series]]
id = "BILL"
instrument = "bill"
issue_date = 2027-11-02
maturity_date = 2028-02-01
denomination = "1000.00 KES"
issuer_account = "mof/cash"

[[workload]]
kind = "days"
start = "0s"

[[workload]]
kind = "offer"
series = "BILL"
amount = "600000.00 KES"
price = 98
accounts = ["ivy/main", "jade/main"]
min_order = "300000.00 KES"
start = 2027-11-01T09:30:00
close = 2027-11-01T16:30:00

[[workload]]
kind = "script"

[[workload.steps]]
at = 2027-11-01T16:50:00
from = "ivy"
tx = "TRANSFER"
body = { source = "ivy/main", target = "jade/main", amount = "100.00 KES" }

[[workload.steps]]
at = 2027-11-02T12:00:00
from = "ivy"
tx = "TRANSFER"
body = { source = "ivy/main", target = "jade/main", amount = "5000000.00 KES" }
"""


def test_figures_tones_and_exit_codes_stay_equal_when_all_templates_are_nonsense() -> None:
    fork = (ROOT / "scenarios/library/colluders-fork.toml").read_text("utf-8")
    scenarios = [NO_QUORUM, PARTITION, MISSED_OFFER, fork]
    child = subprocess.run(
        [sys.executable, "-m", "tests.simulation.stories.nonsense"],
        input=json.dumps(scenarios),
        stdout=subprocess.PIPE,
        text=True,
        cwd=ROOT,
        check=True,
    )
    runs = [facts_of(text) for text in scenarios]
    assert [facts["/exit_code"] for facts in runs] == [4, 1, 0, 0]
    assert "safety" in runs[3]["outcome"]["violated"]
    assert {"failed", "late", "outage"} <= set(runs[2]["outcome"]["concerns"])
    for facts, scrambled in zip(runs, json.loads(child.stdout), strict=True):
        assert "blah" in scrambled["words"]
        assert scrambled | {"words": facts["words"]} == facts


def test_a_validator_that_is_named_like_a_term_of_pbft_keeps_its_name_under_raft() -> None:
    scenario = load_text(NO_QUORUM)
    simulation = build(scenario)
    assert run_info(simulation).protocol.say("backup in view 1") == "backup in term 1"
    summary = summarise(scenario, simulation.run(), 0)
    assert summary.first_violation is not None
    assert "backup" in summary.first_violation.meaning
    assert "follower" not in to_json(summary)
