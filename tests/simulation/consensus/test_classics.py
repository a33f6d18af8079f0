"""Castro and Liskov's corner cases: each shipped scenario reaches its situation, and fails when the
relevant rule is broken."""

from contextlib import AbstractContextManager

import pytest

from chainsim.explore.mutants import Planted, planted
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.simulation.patching import swapped
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, FaultChanged, NodeChanged, Reached, Record, Signed
from consensus.messages import NULL_DIGEST
from consensus.pbft.catch_up import CatchUp
from consensus.types import Digest, NodeId
from nodes.client import Client
from nodes.mempool import Mempool
from scenarios.loader import load
from tests.cases import sized

pytestmark = pytest.mark.slow

SLOT = 25
"""The slot that goes wrong, in the two files that name one."""
SEEDS = sized([1], [1, 2])


class TracedRun:
    """A finished run of a shipped scenario, with queries over its trace."""

    def __init__(self, name: str, seed: int = 1) -> None:
        recorder = Recorder()
        self.records: list[Record] = []
        for kind in (Reached, Executed, NodeChanged, FaultChanged, Signed):
            recorder.subscribe(kind, self.records.append)
        scenario = load(name, ["consensus.signatures=fast"], seed)
        self.result: RunResult = build(scenario, recorder).run()

    def reached(self, event: str, sequence: int | None = None) -> list[Reached]:
        return [
            record
            for record in self.records
            if isinstance(record, Reached)
            and record.event == event
            and sequence in (None, record.sequence)
        ]

    def entered(self, view: int) -> dict[NodeId, int]:
        """When each validator entered a view for the first time."""
        times: dict[NodeId, int] = {}
        for record in self.reached("new-view-entered"):
            if record.view == view:
                times.setdefault(record.node, record.at_us)
        return times

    def executed(self, sequence: int) -> dict[NodeId, Digest]:
        """The batch digest that each validator executed at ``sequence``."""
        return {
            record.node: record.batch_digest
            for record in self.records
            if isinstance(record, Executed) and record.sequence == sequence
        }

    def why(self) -> str:
        checks = [f"{c.name}: {c.detail}" for c in self.result.checks if not c.ok]
        return "\n".join(
            checks + [f"{e.name}: {e.got}" for e in self.result.expectations if not e.ok]
        )


def _exit_code(name: str, broken: AbstractContextManager[None]) -> int:
    with broken:
        return TracedRun(name).result.exit_code


def _mutant(number: int) -> AbstractContextManager[None]:
    return planted(Planted("tests.mutants", number))


# -- only-the-primary-committed ------------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.runs_shipped("only-the-primary-committed")
def test_rule_13_a_batch_that_only_the_primary_decided_survives_the_view_change(seed: int) -> None:
    run = TracedRun("only-the-primary-committed", seed)
    assert run.result.exit_code == 0, run.why()
    changed = min(run.entered(1).values())
    decided = [r for r in run.reached("committed", SLOT) if r.at_us < changed]
    assert [(r.node, r.view) for r in decided] == [("v0", 0)]
    prepared = {r.node for r in run.reached("prepared", SLOT) if r.view == 0}
    assert prepared == {"v0", "v1", "v2"}
    ran = [r for r in run.records if isinstance(r, Executed) and r.sequence == SLOT]
    assert [r.node for r in ran if r.at_us < changed] == ["v0"]
    assert set(run.executed(SLOT).values()) == {decided[0].digest} != {NULL_DIGEST}
    assert set(run.executed(SLOT)) == {"v0", "v1", "v2", "v3"}
    later = [r for r in run.reached("committed", SLOT) if r.at_us >= changed]
    assert {r.view for r in later} == {1}


@pytest.mark.acceptance
@pytest.mark.parametrize("number", [8, 10])
def test_a_view_change_without_certificates_loses_the_decided_batch(number: int) -> None:
    """Mutant 10 keeps the last view's certificates, so it must survive a single view change."""
    code = _exit_code("only-the-primary-committed", _mutant(number))
    assert code == (0 if number == 10 else 3)


# -- lone-prepared-is-discarded ----------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.runs_shipped("lone-prepared-is-discarded")
def test_rule_14_an_unreported_prepared_batch_is_replaced_by_a_null_batch(seed: int) -> None:
    run = TracedRun("lone-prepared-is-discarded", seed)
    assert run.result.exit_code == 0, run.why()
    changed = min(run.entered(1).values())
    early = [r for r in run.reached("prepared", SLOT) if r.at_us < changed]
    assert [(r.node, r.view) for r in early] == [("v3", 0)]
    assert not [r for r in run.reached("committed", SLOT) if r.at_us < changed]
    cut = next(r for r in run.records if isinstance(r, FaultChanged) and r.nodes == ("v3",))
    # v3 is isolated when it prepares, but the record follows the fsync.
    assert cut.at_us < early[0].at_us < cut.at_us + 10_000
    assert set(run.executed(SLOT)) == {"v0", "v1", "v2", "v3"}
    assert set(run.executed(SLOT).values()) == {NULL_DIGEST} != {early[0].digest}
    # Later slots were decided in view 0 already, and keep their batches behind the null one.
    waited = [r for r in run.reached("committed") if r.sequence > SLOT and r.at_us < changed]
    assert {r.node for r in waited} >= {"v0", "v1", "v2"}
    # Rule 18: the requests of the discarded batch execute once, in a later slot.
    done = [(r.client, r.number) for block in run.result.chain for r in block.receipts]
    assert len(done) == len(set(done)) == 190


@pytest.mark.acceptance
@pytest.mark.parametrize(
    "broken",
    [
        pytest.param(lambda: _mutant(13), id="no null fills the slot"),
        pytest.param(
            lambda: swapped((Mempool, "release_selected", lambda self: None)),
            id="its requests don't return to the pool",
        ),
    ],
)
def test_scenario_fails_if_a_discarded_slot_is_not_filled_or_its_requests_are_dropped(
    broken: object,
) -> None:
    assert _exit_code("lone-prepared-is-discarded", broken()) in (1, 4)  # type: ignore[operator]


# -- missed-two-view-changes -------------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.runs_shipped("missed-two-view-changes")
def test_rule_16_a_validator_that_missed_two_view_changes_joins_the_current_view(seed: int) -> None:
    run = TracedRun("missed-two-view-changes", seed)
    assert run.result.exit_code == 0, run.why()
    windows = [r for r in run.records if isinstance(r, FaultChanged) and r.nodes == ("v3",)]
    begins, ends = (next(r.at_us for r in windows if r.active is on) for on in (True, False))
    for view in (1, 2):
        times = run.entered(view)
        assert {"v0", "v1", "v2"} <= set(times)
        assert all(begins < at_us < ends for node, at_us in times.items() if node != "v3")
    assert "v3" not in run.entered(1)
    assert run.entered(2)["v3"] > ends
    assert not run.reached("state-transferred"), "blocks came with their certificates"
    died = next(r for r in run.records if isinstance(r, NodeChanged) and r.state == "down")
    assert died.node == "v1"
    assert died.at_us > run.entered(2)["v3"]
    back = next(
        r
        for r in run.records
        if isinstance(r, NodeChanged) and r.node == "v1" and r.at_us > died.at_us
    )
    with_v3 = [r for r in run.reached("committed") if died.at_us < r.at_us < back.at_us]
    assert {r.node for r in with_v3} == {"v0", "v2", "v3"}
    assert {r.view for r in with_v3} == {2}


@pytest.mark.acceptance
def test_validator_that_missed_two_view_changes_needs_retransmission_to_recover() -> None:
    assert _exit_code("missed-two-view-changes", _mutant(20)) in (1, 4)


# -- chaotic-start -----------------------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.runs_shipped("chaotic-start")
def test_requests_sent_before_any_validator_starts_are_executed(seed: int) -> None:
    run = TracedRun("chaotic-start", seed)
    assert run.result.exit_code == 0, run.why()
    booted: dict[NodeId, int] = {}
    for record in run.records:
        if isinstance(record, NodeChanged) and record.state == "up" and record.node[0] == "v":
            booted.setdefault(record.node, record.at_us)
    assert list(booted) == ["v4", "v2", "v6", "v1", "v3", "v5", "v0"]
    assert len(set(booted.values())) == 7
    sent = [r for r in run.records if isinstance(r, Signed) and r.type == "request"]
    assert sent[0].at_us < booted["v4"]
    first = next(r for r in run.records if isinstance(r, Executed))
    assert booted["v3"] < first.at_us < booted["v0"], "a quorum, and not its first primary"
    # The late v0 still proposes in view 0, but no backup follows it.
    assert {r.node for r in run.reached("pre-prepare-accepted") if r.view == 0} <= {"v0"}
    assert not [r for r in run.reached("prepared") if r.view == 0]


@pytest.mark.acceptance
@pytest.mark.parametrize(
    "broken",
    [
        pytest.param(lambda: _mutant(21), id="backups wait for the primary for ever"),
        pytest.param(
            lambda: swapped((Client, "_retransmit", lambda self, number: [])),
            id="clients send once",
        ),
    ],
)
def test_chaotic_start_fails_without_backup_timers_or_client_retries(broken: object) -> None:
    assert _exit_code("chaotic-start", broken()) in (1, 4)  # type: ignore[operator]


@pytest.mark.acceptance
def test_chaotic_start_stalls_if_blocks_are_not_resent() -> None:
    silent = swapped((CatchUp, "_resend_blocks", lambda self, before, now: None))
    assert _exit_code("chaotic-start", silent) == 4
