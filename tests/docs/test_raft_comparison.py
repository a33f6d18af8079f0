"""The comparisons with Raft in guides/load-and-planning.md and reference/measurements.md."""

import csv
import re
from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.runs.build import build
from chainsim.support.text.quantities import seconds
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Reached
from chainsim.users_protocols.external import commands, setting
from consensus.declaration import LEADER_ELECTED
from consensus.types import Tolerance, max_byzantine, quorum_size
from scenarios.loader import load
from scenarios.schema import Scenario
from tests.cases import sized
from tests.docs.consensus import PAGE, TOTALS
from tests.docs.generated import table
from tests.docs.pages import ROOT, Session, blocks, listed
from tests.etcd import adapter, needs_etcd

pytestmark = pytest.mark.slow

GUIDE = ROOT / "docs/guides/load-and-planning.md"
MEASURED = re.compile(r"(?<=<!-- measured -->\n).*?(?=<!-- end -->)", re.DOTALL)
AFTER_THE_ELECTION = ('workload[0].start="3s"', 'workload[0].stop="10s"')


def expect_table(page: Path, measured: str, request: pytest.FixtureRequest) -> None:
    text = page.read_text("utf-8")
    today = MEASURED.sub(measured, text)
    if request.config.getoption("--golden-update"):
        page.write_text(today, encoding="utf-8")
    else:
        assert today == text, "make golden-update regenerates the page"


@pytest.mark.acceptance
def test_table_for_raft_matches_the_output_of_its_command(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    page, session = PAGE.read_text("utf-8"), Session(tmp_path)
    session.save_scenarios(page)
    lines = (line for it in blocks(page) if it.language == "sh" for line in listed(it.text))
    command = next(line for line in lines if "protocol=raft" in line)
    runs = list(csv.DictReader(session.run(f"{command} --csv").splitlines()))
    assert {run["exit_code"] for run in runs} == {"0"}
    quiet, crashed = runs
    rows = [
        ["median finality", seconds(int(quiet["finality_p50"]))],
        ["longest finality if v0 crashes", seconds(int(crashed["finality_max"]))],
    ]
    for label, (total, unit) in TOTALS.items():
        rows.append([label, f"{int(quiet[total]) / unit / int(quiet['height']):.0f}"])
    expect_table(GUIDE, table(("", "Raft"), rows), request)


def leaders_and_median(scenario: Scenario) -> tuple[list[str], int]:
    recorder, leaders = Recorder(), []
    recorder.subscribe(Reached, lambda record: leaders.append(record.node), (LEADER_ELECTED,))
    return leaders, build(scenario, recorder, memoise=True).run().metrics["finality_p50"]


@needs_etcd
def test_median_finality_is_within_15_per_cent_of_etcd_with_the_same_leader(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    request.addfinalizer(commands.revoke)
    Session(tmp_path).save_scenarios(PAGE.read_text("utf-8"))
    rows = []
    is_whole = sized(request.config.getoption("--golden-update"), True)
    for seed in range(1, 5) if is_whole else [1]:
        source, settings = str(tmp_path / "ledger.toml"), (*AFTER_THE_ELECTION, f"seed={seed}")
        (leader,), etcd_us = leaders_and_median(load(source, (*settings, setting(str(adapter())))))
        own = load(source, (*settings, "consensus.protocol=raft"))
        first = [it.id for it in own.validators].index(leader)
        own = replace(own, validators=own.validators[first:] + own.validators[:first])
        leaders, own_us = leaders_and_median(own)
        assert leaders == [leader]
        assert own_us == pytest.approx(etcd_us, rel=0.15)
        rows.append([str(seed), own.validators[0].city, seconds(etcd_us), seconds(own_us)])
    heading = ("seed", "leader in", "median finality, etcd", "median finality, `raft`")
    if is_whole:
        expect_table(PAGE, table(heading, rows), request)
    else:
        assert table(heading, rows) in PAGE.read_text("utf-8"), "make golden-update rewrites it"


def max_crashed(n: int, model: Tolerance) -> int:
    """The number of crashes that leave a quorum. It can exceed f, as with 3 PBFT validators."""
    return n - quorum_size(n, model)


@pytest.mark.parametrize("n", sized((3, 4), (3, 4, 6, 7, 16)))
@pytest.mark.parametrize(
    ("protocol", "model"), [("pbft", "byzantine"), ("qbft", "byzantine"), ("raft", "crash")]
)
def test_network_serves_with_the_documented_crashes_but_not_with_one_more(
    protocol: str, model: Tolerance, n: int
) -> None:
    def final_requests(crashes: int) -> int:
        first_leaders = [f"v{index}" for index in range(crashes)]
        scenario = {
            "name": "crashes",
            "duration": f"{10 + 2**crashes}s",  # each crashed leader doubles the time-out
            "validators": n,
            "consensus": {
                "protocol": protocol,
                "signatures": "fast",
                "request_timeout": "500ms",
                "view_change_timeout": "500ms",
            },
            "workload": [{"kind": "requests", "rate": "1/s", "start": "1s", "stop": "2s"}],
            "faults": [{"kind": "crash", "nodes": first_leaders, "at": "500ms"}],
        }
        return chainsim.run(scenario).summary.transactions.final

    tolerated = max_crashed(n, model)
    assert final_requests(tolerated) == 1
    assert final_requests(tolerated + 1) == 0


def test_documented_quorums_and_tolerances_match_the_code() -> None:
    def cell(count: Callable[..., int], model: str) -> str:
        counts = [count(n, model) for n in (3, 4, 7, 16)]
        return ", ".join(map(str, counts)) if any(counts) else "none"

    for label, count in (
        ("quorum", quorum_size),
        ("crashes tolerated: all but a quorum", max_crashed),
        ("Byzantine validators tolerated", max_byzantine),
    ):
        row = f"| {label} | {cell(count, 'byzantine')} | {cell(count, 'crash')} |"
        assert row in GUIDE.read_text("utf-8")
