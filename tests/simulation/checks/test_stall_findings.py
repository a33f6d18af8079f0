"""Findings about stalls name the cause and its setting, and describe the time of the violation."""

import json
from io import StringIO

import pytest
from rich.console import Console

from chainsim.checks.base import Stall
from chainsim.report.terminal.summary import print_summary
from chainsim.results.values.summary import RunSummary, to_json
from chainsim.runs import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.support.exit_codes import ExitCode
from scenarios.loader import load_text
from tests.cases import sized

pytestmark = pytest.mark.slow

SCENARIO = """
name = "stall"
duration = "6s"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "requests", rate = "2/s", arrivals = "even", start = "1s", stop = "4s" }]
"""
WITHIN = "expect.within=1s"
QBFT, RAFT = "consensus.protocol=qbft", "consensus.protocol=raft"
PAXOS = "consensus.protocol=chainsim.examples.paxos:Paxos"
FAR = 'network.latency={kind="constant", value="200ms"}'
HALVES = 'kind="partition", groups=[["v0", "v1"], ["v2", "v3"]], at="2s"'
SHORT_ELECTIONS = (RAFT, "validators=3", "consensus.view_change_timeout=200ms")


def fault(*tables: str) -> str:
    return "faults=[" + ", ".join(f"{{{table}}}" for table in tables) + "]"


def run(*overrides: str) -> RunSummary:
    scenario = load_text(SCENARIO, "stall", overrides)
    return summarise(scenario, build.build(scenario, memoise=True).run(), 0)


def stall_of(summary: RunSummary) -> Stall:
    assert summary.first_violation is not None
    assert summary.first_violation.stall is not None
    return summary.first_violation.stall


CAUSES = [
    (
        "overload",
        "network.bandwidth",
        [QBFT, "network.bandwidth=200kbit", "clients.payload_bytes=16000", "expect.within=10s"],
    ),
    (
        "transfer-restarts",
        "validators[3].downlink",
        [
            'validators=[{id="v0"}, {id="v1"}, {id="v2"}, {id="v3", downlink="32kbit"}]',
            *("consensus.checkpoint_interval=2", "consensus.window=4", "expect.within=3s"),
            fault(
                'kind="late-start", node="v3", at="3500ms"', 'kind="crash", node="v1", at="3500ms"'
            ),
            "workload[0].rate=10/s",
        ],
    ),
    ("validators-down", "faults[0]", [fault('kind="crash", nodes=["v1", "v2"], at="2s"')]),
    ("partition", "faults[0]", [QBFT, fault(HALVES)]),
    (
        "timeout-below-round-trip",
        "consensus.request_timeout",
        ["consensus.request_timeout=100ms", FAR, WITHIN],
    ),
    ("slow-disk", "consensus.request_timeout", [QBFT, "disk.fsync=1s", "expect.within=5s"]),
    (
        "grown-timer",
        "consensus.qbft.max_round_timeout",
        ["consensus.protocol=besu", fault(f'{HALVES}, for="40s"'), "expect.within=10s"],
    ),
    (
        "failed-leader",
        "consensus.request_timeout",
        [fault('kind="crash", node="v0", at="2s"'), WITHIN],
    ),
    (
        "byzantine",
        "consensus.request_timeout",
        [fault('kind="byzantine", node="v0", behaviour="censor"'), WITHIN],
    ),
    ("overload", "[cpu]", ["cpu.execute=800ms", WITHIN]),
    (
        "block-limit",
        "consensus.block_max_txs",
        ["consensus.protocol=besu", "consensus.block_max_txs=1", "expect.within=2s"],
    ),
    ("fault", "faults[0]", [fault('kind="mangle", type="commit", drop=true, at="2s"')]),
    ("loss", "network.loss", [PAXOS, "network.loss=100%"]),
    # This run waits for the bound of several hours, which one validator and client keep cheap.
    (
        "loss",
        "network.loss",
        [PAXOS, "network.loss=99.99%", "validators=1", "workload[0].stop=1100ms"],
    ),
    ("block-interval", "consensus.block_interval", ["consensus.block_interval=1500ms", WITHIN]),
    *sized([], [("loss", "network.loss", ["network.loss=97%"])]),
]


@pytest.mark.parametrize(("cause", "setting", "overrides"), CAUSES, ids=[it[0] for it in CAUSES])
def test_a_finding_names_the_cause_of_a_stall_and_its_setting(
    cause: str, setting: str, overrides: list[str]
) -> None:
    stall = stall_of(run(*overrides))
    assert (stall.cause, stall.setting) == (cause, setting)
    assert f"; see {setting}" in stall.explanation


@pytest.mark.parametrize("transport", ["datagram", "ordered", "tcp"])
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "besu", "raft"])
def test_the_loss_of_all_messages_is_blamed_without_a_wait_for_the_bound(protocol, transport):
    settings = f"consensus.protocol={protocol}", f"network.transport={transport}"
    summary = run(*settings, "network.loss=100%")
    stall = stall_of(summary)
    assert summary.exit_code == ExitCode.LIVENESS
    assert (stall.cause, stall.setting) == ("loss", "network.loss")
    assert stall.seen_us < 120_000_000  # the shortest of the bounds is 20 minutes


COINCIDENCES = {
    "crash": [QBFT, fault('kind="crash", node="v2", at="1s"'), WITHIN],
    "latency": [FAR, WITHIN],
    "loss": ['network.loss="30%"', WITHIN],
    "healed": [fault(f'{HALVES}, for="5s"'), "expect.within=300ms"],
    "byzantine": [fault('kind="byzantine", node="v3", behaviour="silent"'), "expect.within=1ms"],
}


@pytest.mark.parametrize("name", COINCIDENCES)
def test_a_fault_is_not_blamed_merely_because_it_was_active(name):
    stall = stall_of(run(*COINCIDENCES[name]))
    assert "faults[" not in stall.explanation + stall.setting
    assert stall.cause == ("block-interval" if name == "byzantine" else "unknown")


def test_a_byzantine_validator_is_not_blamed_if_crashes_alone_leave_no_quorum():
    crash = 'kind="crash", nodes=["v1", "v2"], at="2s"'
    stall = stall_of(run(fault(crash, 'kind="byzantine", node="v3", behaviour="equivocate"')))
    assert (stall.cause, stall.setting) == ("validators-down", "faults[0]")
    assert "v3" not in stall.explanation


def test_a_crash_that_a_safe_quorum_tolerates_points_only_to_the_quorum():
    stall = stall_of(run("consensus.quorum=n", fault('kind="crash", node="v3", at="2s"')))
    assert stall.explanation.endswith("although 3 would be safe; see consensus.quorum.")


def test_a_validator_whose_link_is_too_slow_to_vote_turns_the_run_amber() -> None:
    slow = 'validators=[{id="v0"}, {id="v1"}, {id="v2"}, {id="v3", downlink="16kbit"}]'
    summary = run(slow, "duration=31s", "workload[0].stop=30s", "workload[0].rate=5/s")
    (doubt,) = (check.doubt for check in summary.checks if check.doubt)
    assert doubt.startswith("v3 could reach a quorum, but did not keep up")
    assert "the downlink of v3 was too slow for the load" in doubt
    assert (summary.exit_code, summary.outcome.tone) == (0, "warning")


def test_stall_finding_describes_the_state_at_the_deadline_and_not_after_the_recovery() -> None:
    crash = fault('kind="crash", node="v0", at="2s", for="60s"')
    summary = run(
        "consensus.protocol=chainsim.examples.one_leader:OneLeader", "duration=70s", crash
    )
    assert summary.first_violation is not None
    stall = stall_of(summary)
    assert 0 < stall.seen_us - summary.first_violation.at_us <= 4_000_000
    assert stall.activity.endswith("v0 was down.")
    assert all(node.up for node in summary.nodes)


def test_endless_elections_are_a_livelock_in_every_output_and_no_validator_is_caught_up() -> None:
    summary = run(*SHORT_ELECTIONS, FAR, "consensus.request_timeout=200ms")
    stall, output = stall_of(summary), StringIO()
    print_summary(Console(file=output, width=250), summary)
    assert "terms had begun (a livelock)" in stall.activity
    assert set(stall.sentences) <= {line.strip() for line in output.getvalue().splitlines()}
    assert "caught up" not in output.getvalue()
    document = json.loads(to_json(summary))
    [liveness] = [it for it in document["checks"] if it["name"] == "liveness"]
    assert liveness["categories"] == ["livelock"]
    assert liveness["findings"][0]["stall"] == document["first_violation"]["stall"]
    assert document["first_violation"]["stall"]["cause"] == "timeout-below-round-trip"


def test_open_requests_without_a_verdict_get_a_cause() -> None:
    slow = fault('kind="slow-fsync", nodes=["v0", "v1", "v2"], factor=100.0, at="2s"')
    summary = run(*SHORT_ELECTIONS, slow, "consensus.request_timeout=200ms")
    [liveness] = [check for check in summary.checks if check.name == "liveness"]
    assert (liveness.judged, summary.notes) == (False, ())
    assert "; the trace shows that the disks took up to " in liveness.detail
