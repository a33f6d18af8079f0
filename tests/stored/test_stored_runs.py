"""Run folders of earlier releases open with every command that takes a run.

``6f8ddc4/`` has a quiet run, and two that come out differently today: a fork with evidence and a
coupon day in a partition. ``f4a4dff/`` has a QBFT run and a run of real processes. ``8c7a066/`` has
queues, a retail offer, a replayed log with ``inputs/``, a fork under Besu's rules and a run of an
external protocol. ``835668c/`` has tax, gold and an exchange of currencies, a Raft run, a fork
under Besu's rules, and the timeline of an external protocol's fork. ``560c052/`` has rules
version 4, a fork with ``forensics.json``, and changes against the run without faults. ``4401baa/``
has schema 3, rules version 5, and the tables ``settlements``, ``liquidity`` and ``party_names``.
``54a7b17/`` has rules version 6, an extended day and typed reasons. ``dfea528/`` has schema 4,
intraday credit under rules version 7, and the fork of a ``chainsim.Node``. ``e9ebb4c/`` has entry
nodes and standby sites. ``d26e56b/`` has forks with their branches, one with a chain that mixes
them, and the faults ``diverge`` and ``sites``. ``c971011/`` has the attacks of coalitions, and a
user's checks. ``54e9525/`` has schema 5 with verbs, rules version 8, an outsider, and the tables
that verification needs. ``696ca9d/`` has schema 6 with verbs of governance and ``trades``, rules
version 9, the signed final state, and a fork under too small a quorum. ``a97a702/`` has a ``move``,
candidates for a seat, travel data, former keys and root causes. ``0bd4a0e/`` has advisory limits, a
lengthened run, a column of countries, held messages and ``change-view``. ``26b127c/`` has rules
version 10 with limits on holders, stated cash accounts and entry nodes, races, and a load that the
ledger can't keep up with. ``0b9e5db/`` has overtaken orders, late refunds, an order that offsets a
missed one, a load test with a probe, and the saved run of a failed ``always``. ``4671fc2/`` has
rules version 11 with a shortfall and a halt, stated leaders, an expectation that was set aside, and
a file without ``schema``. ``225bf6b/`` has rules version 12 with a seizure, a change of settings, a
halt of redemptions, and a fault that no request met. ``3b53c6d/`` has rules version 13 with a
user's contract and a shipped one, fixings, and a load in stages. Stored samples never change; each
release adds a folder.
"""

import json
import re
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from chainsim.cli.common.scenario_argument import load_recorded
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from tests.cases import sized
from tests.stored.releases import RULES_VERSIONS
from tests.stored.runs import (
    ABSENCE,
    ADVISED,
    BESU,
    BOND_FORK,
    BOTH_SITES,
    COUPON,
    COUPONS,
    CREDIT,
    DEPOSIT,
    DIVERGED,
    ESCAPED,
    EXTERNAL,
    EXTERNALS,
    FAILED_ALWAYS,
    FORK,
    FRIDAY,
    GOVERNED,
    HELD,
    INVESTIGATED_BESU,
    LATE,
    LATER_BESU,
    LATER_OVERSEAS,
    LED,
    LICENSOR,
    LIMITED,
    LOADED,
    LOADED_BESU,
    MIXED,
    MOVED,
    NAMED,
    NODE,
    OUTSIDER,
    OVERSEAS,
    OVERTAKEN,
    OWN_CHECK,
    PAXOS,
    PROBED,
    QUIET,
    RAFT,
    REAL,
    REPO,
    RETAIL,
    RETIRED,
    RUNS,
    SET_ASIDE,
    SMALL_QUORUM,
    SPENT_TWICE,
    STAGED,
    STANDBY,
    TENDERMINT,
    TRADING,
    UNSEATED,
    VERBS,
    WITHOUT_SCHEMA,
    assert_recorded_figures,
    copied,
    summary_of,
)
from tests.unit.cli.conftest import Chainsim
from tests.unit.report.reader import Reader

DIVERGING = (FORK, COUPON)
"""Runs whose replay diverges from the recording in every later release."""
FORKED = (
    FORK,
    BESU,
    LATER_BESU,
    INVESTIGATED_BESU,
    EXTERNAL,
    PAXOS,
    NODE,
    PROBED,
    BOND_FORK,
    MIXED,
    SPENT_TWICE,
    SMALL_QUORUM,
)

LONG = (COUPON, OVERSEAS, LATER_OVERSEAS, RETAIL, FRIDAY, STAGED)
RUN_ELSEWHERE = (
    *(DIVERGED, BOTH_SITES, OWN_CHECK, SMALL_QUORUM, VERBS, OUTSIDER, GOVERNED, TRADING),
    *(MOVED, UNSEATED, RETIRED, ADVISED, HELD, LIMITED, OVERTAKEN, COUPONS),
    *(ESCAPED, SPENT_TWICE, LICENSOR, LED, SET_ASIDE, WITHOUT_SCHEMA),
)
"""Other files of this folder run these scenarios, and compare more than an exit code."""
ALIKE = (FORK, LATER_BESU, INVESTIGATED_BESU, LOADED)
"""Other stored runs have a fork of the same kind, or a load test."""
ONLY_REPLAYED = sized((*LONG, *RUN_ELSEWHERE, *ALIKE), ())
UNFORKED = [name for name in RUNS if name not in (*FORKED, *EXTERNALS, RAFT)]
"""The runs in which forensics finds no fork. Raft declares no forensics."""
REPORTED = (FORK, REAL, RETAIL, EXTERNAL, RAFT, ABSENCE, CREDIT, MIXED, OWN_CHECK, VERBS, REPO)
"""Each kind of run, from old and recent releases."""


@pytest.fixture(params=RUNS)
def run(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    if request.param in (OWN_CHECK, DEPOSIT):
        request.getfixturevalue("own_code")
    return copied(request.param, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("run", sized(REPORTED, RUNS), indirect=True)
def test_the_report_of_a_stored_run_shows_its_recorded_summary(
    chainsim: Chainsim, run: str
) -> None:
    pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
    done = chainsim("report", run)
    assert done.returncode == 0, done.stderr
    page = Path("runs", run, "report.html").read_text("utf-8")
    if run in DIVERGING:
        assert "drawn from the recording" in page
        assert "another version recorded the run" in done.stderr
    assert ("can't be repeated exactly" in page) == (run == REAL)
    summary = summary_of(run)
    assert_recorded_figures(page, summary)

    paths = {
        path: value for value, path in re.findall(r'value="([^"]*)" data-path="([^"]*)"', page)
    }
    for path in (
        "height",
        "view_changes",
        "messages.sent",
        "transactions.final",
        "finality_us.max",
    ):
        value: Any = summary
        for name in path.split("."):
            value = value[name]
        assert paths[path] == str(value)
    rows = Reader(page).rows
    checks = {name: mark != "✗ FAILS" for mark, name, *_ in rows["checks"]}
    assert checks == {check["name"]: check["ok"] for check in summary["checks"]}
    expectations = [text for _, text in rows.get("expectations", ())]
    for line in summary["expectations"]:
        if not (line["ok"] and ".steps[" in line["name"]):  # these are only counted
            assert [text for text in expectations if line["name"] in text], line["name"]
    for line in summary["misbehaviour"]:
        assert f'data-culprit="{line["node"]}" data-kind="{line["kind"]}"' in page
    for figure in ("diagram", "heights", "finality", "throughput", "traffic"):
        assert f'id="figure-{figure}"' in page
    if summary.get("has_assets", True):
        assert "Receipts by type and code" in page
        assert "balances at the end" in page


@pytest.mark.slow
def test_charts_use_the_recorded_trace_if_the_replay_of_a_stored_run_diverges(
    tmp_path: Path,
) -> None:
    from chainsim.report.replay.observed import observe
    from scenarios.loader import load

    folder, summary = RUNS[COUPON], summary_of(COUPON)
    observed = observe(load(str(folder / "scenario.toml")), folder)
    recording = observed.recording
    assert recording is not None
    for node in summary["nodes"]:
        assert observed.timeline.heights[node["id"]][-1][1] == node["height"]
        assert observed.timeline.history.views[node["id"]][-1][1:] == (node["view"], node["active"])
    assert len(observed.requests.finalities_us) == summary["transactions"]["final"]
    assert observed.requests.finalities_us[-1] == summary["finality_us"]["max"]
    assert {"prepare", "commit", "view-change", "new-view"} <= recording.marks().keys()
    ended = [flight.ended_us for flight in observed.messages.flights.values()]
    assert ended
    assert max(ended) < recording.diverges_us
    assert any("enters view 1" in moment.text for moment in observed.timeline.moments)


@pytest.mark.slow
def test_a_stored_run_exports_as_a_perfetto_trace(chainsim: Chainsim, tmp_path: Path) -> None:
    done = chainsim("report", copied(FORK, tmp_path), "--format", "perfetto")
    assert done.returncode == 0, done.stderr
    events = json.loads(Path("runs", FORK, "perfetto.json").read_text("utf-8"))["traceEvents"]
    assert {"view 0", "block 10"} <= {event["name"] for event in events}


@pytest.mark.slow
def test_replay_verifies_a_stored_run_or_says_why_it_cannot(chainsim: Chainsim, run: str) -> None:
    done = chainsim("replay", run, "--verify")
    if run == REAL:
        assert (done.returncode, "real processes" in done.stderr) == (2, True)
        return
    if run in EXTERNALS:
        assert (done.returncode, "add --exec" in done.stderr) == (2, True)
        return
    if run not in DIVERGING and done.returncode == 0:
        assert re.search(r"equal: [\d,]+ milestones", done.stdout)
        return
    assert done.returncode == 5
    assert "another version recorded the run" in done.stdout
    assert "first at milestone " in done.stdout


@pytest.mark.slow
def test_replay_of_a_diverging_stored_run_prints_the_new_result_and_exits_5(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    done = chainsim("replay", copied(FORK, tmp_path), "--verbose")
    assert done.returncode == 5
    assert "safety: violated" in done.stdout


@pytest.mark.slow
def test_forensics_names_the_culprits_of_a_stored_fork(chainsim: Chainsim, tmp_path: Path) -> None:
    """The fork lies before the first difference, so the logs up to there prove it."""
    done = chainsim("forensics", copied(FORK, tmp_path), "--json")
    assert done.returncode == 0, done.stderr
    assert "another version recorded the run" in done.stderr
    found = json.loads(done.stdout)
    assert found["culprits"] == ["exchange-a", "exchange-b"]
    assert [fork["sequence"] for fork in found["forks"]] == list(range(1, 11))
    for proof in found["proofs"]:
        assert chainsim("verify", proof["evidence"]).returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize("name", [BESU, LATER_BESU, INVESTIGATED_BESU])
def test_forensics_names_the_culprits_of_a_stored_fork_under_besu_rules(
    chainsim: Chainsim, tmp_path: Path, name: str
) -> None:
    done = chainsim("forensics", copied(name, tmp_path), "--json")
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    assert (found["culprits"], [fork["sequence"] for fork in found["forks"]]) == (["v1", "v3"], [3])


@pytest.mark.slow
@pytest.mark.parametrize(
    "run", sized((QUIET, REAL, DIVERGED, LICENSOR, DEPOSIT), UNFORKED), indirect=True
)
def test_forensics_reports_no_fork_for_a_stored_run_without_one(
    chainsim: Chainsim, run: str
) -> None:
    done = chainsim("forensics", run)
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("No fork: ")


@pytest.mark.slow
def test_the_saved_timeline_of_a_stored_external_run_shows_its_fork_without_the_program(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    done = chainsim("replay", copied(PAXOS, tmp_path), "--timeline", "--all")
    assert done.returncode == 0, done.stderr
    assert "✗ agreement at 0.831002 s, n2: decided a no-op at index 1 in term 9" in done.stdout
    assert '✗·· n2 receive accepted from n1: {kind:"accepted", ballot:9, slot:1}' in done.stdout
    assert "→ write {chosen:1, token:null}" in done.stdout


def test_an_export_of_a_stored_chain_shows_the_recorded_names_of_its_parties(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    chainsim("export", copied(NAMED, tmp_path), "--format", "beancount", "-o", "chain.beancount")
    assert "Crédit du Nord" in Path("chain.beancount").read_text("utf-8")


def test_stored_evidence_files_still_verify(chainsim: Chainsim, tmp_path: Path) -> None:
    copied(FORK, tmp_path)
    files = sorted(Path("runs", FORK, "evidence").iterdir())
    assert len(files) == 2
    for file in files:
        assert chainsim("verify", str(file)).stdout.startswith("Proven: exchange-")


@pytest.mark.slow
@pytest.mark.diagonal
@pytest.mark.parametrize("run", RUNS, indirect=True)
@pytest.mark.parametrize("form", ["beancount", "csv", "goaml"])
def test_a_stored_chain_exports_as_beancount_csv_and_goaml(
    chainsim: Chainsim, run: str, form: str
) -> None:
    done = chainsim("export", run, "--format", form, "-o", f"chain.{form}")
    assert done.returncode == 0, done.stderr
    if form != "goaml":  # nothing in these runs is reportable
        assert Path(f"chain.{form}").exists()


@pytest.mark.slow
def test_compare_accepts_stored_runs_and_finds_a_run_equal_to_itself(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    """``test_stored_figures.py`` compares each run with itself."""
    runs = [copied(name, tmp_path) for name in sized((QUIET, BESU, CREDIT, MIXED, REPO), RUNS)]
    assert chainsim("compare", QUIET, QUIET).returncode == 0
    assert chainsim("compare", *runs).returncode == 1
    chainsim("run", f"runs/{QUIET}/scenario.toml", "--out", "new")
    (new,) = Path("new").iterdir()
    done = chainsim("compare", QUIET, str(new))
    assert done.returncode == 1  # a new run has the current rules, and so another chain id
    assert "values differ" in done.stdout


@pytest.mark.slow
@pytest.mark.usefixtures("without_summary_runs")
def test_the_scenario_of_a_stored_run_gives_its_recorded_exit_code(
    chainsim: Chainsim, run: str
) -> None:
    for command in ("show", "validate"):
        done = chainsim(command, f"runs/{run}/scenario.toml")
        if needed := re.search(r"imported only with --exec (\S+)", done.stderr):
            done = chainsim(command, f"runs/{run}/scenario.toml", "--exec", needed[1])
        assert done.returncode == 0, done.stderr
    if run in ONLY_REPLAYED:
        return
    code = chainsim("run", f"runs/{run}/scenario.toml", "--trace", "off").returncode
    # An external protocol needs --exec. A limit on p99 passed an overload up to release 0.18.0,
    # and a contract that loses a hold passed in 0.20.0.
    changed = dict.fromkeys(EXTERNALS, 2) | {PROBED: 1, DEPOSIT: 3}
    assert code == changed.get(run, summary_of(run)["exit_code"])


@pytest.mark.slow
@pytest.mark.parametrize("command", ["shrink", "when"])
def test_the_shrink_and_when_commands_refuse_a_stored_run_whose_violation_is_expected(
    chainsim: Chainsim, tmp_path: Path, command: str
) -> None:
    done = chainsim(command, copied(FORK, tmp_path))
    assert done.returncode == 2
    assert "violates nothing beyond what its scenario expects" in done.stderr


def test_a_stored_run_is_loaded_with_its_recorded_chain_id(chainsim: Chainsim, run: str) -> None:
    scenario = load_recorded(Path("runs", run))
    genesis = make_genesis(scenario, Keys(scenario.seed, scenario.consensus.signatures))
    earlier_rules = {TENDERMINT: 4, LATE: 5, NODE: 4, STANDBY: 5}  # their schemas' defaults
    earlier_rules |= dict.fromkeys((FAILED_ALWAYS, WITHOUT_SCHEMA), 4)
    earlier_rules |= dict.fromkeys((SMALL_QUORUM, LOADED, PROBED, LOADED_BESU), 8)
    earlier_rules[SET_ASIDE] = 9
    earlier_rules |= dict.fromkeys((BOND_FORK, MIXED, DIVERGED, BOTH_SITES), 5)
    earlier_rules |= dict.fromkeys((SPENT_TWICE, ESCAPED, OWN_CHECK, LICENSOR), 5)
    recorded = earlier_rules.get(run, RULES_VERSIONS[RUNS[run].parent.name])
    assert genesis.rules_version == recorded
    with closing(sqlite3.connect(Path("runs", run, "chain.sqlite"))) as chain:
        assert dict(chain.execute("SELECT * FROM meta"))["chain"] == genesis.hash.hex()


def damaged(tmp_path: Path, **fields: Any) -> Path:
    """Copies the stored fork, overriding the given fields of its summary."""
    folder = tmp_path / "runs" / copied(FORK, tmp_path)
    (folder / "summary.json").write_text(json.dumps(summary_of(FORK) | fields), "utf-8")
    return folder


@pytest.mark.parametrize(
    "command", ["report", "forensics", "compare", "replay", "shrink", "when", "export"]
)
def test_a_run_folder_of_a_later_format_is_refused(
    chainsim: Chainsim, tmp_path: Path, command: str
) -> None:
    damaged(tmp_path, format=2, version="9.0")
    more = {"compare": (FORK,), "export": ("--format", "csv")}.get(command, ())
    done = chainsim(command, FORK, *more)
    assert done.returncode == 2
    assert f"runs/{FORK} has format 2, which needs a later chainsim" in " ".join(
        done.stderr.split()
    )


@pytest.mark.slow
def test_report_and_forensics_work_without_a_trace_and_the_report_says_it_is_missing(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    folder = damaged(tmp_path)
    (folder / "trace.jsonl.gz").unlink()
    done = chainsim("report", FORK)
    assert done.returncode == 0, done.stderr
    assert "no trace was recorded" in done.stderr
    assert "no trace was recorded" in (folder / "report.html").read_text("utf-8")
    done = chainsim("forensics", FORK)
    assert done.returncode == 0
    assert "by the evidence that was recorded: exchange-a, exchange-b" in done.stdout
    assert "another version recorded the run" in done.stderr


@pytest.mark.slow
def test_report_reads_a_truncated_trace_up_to_the_damage(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    trace = damaged(tmp_path) / "trace.jsonl.gz"
    trace.write_bytes(trace.read_bytes()[:20_000])
    done = chainsim("report", FORK)
    assert done.returncode == 0, done.stderr
    assert "the trace is damaged there" in done.stderr
