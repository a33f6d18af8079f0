"""Castro and Liskov's corner cases as shipped scenarios: what each is named after happens, and with
the rule that guards it broken, the scenario fails.

The situations hang on messages and moments that the files name: over other seeds, latencies differ.
"""

from __future__ import annotations

from contextlib import AbstractContextManager

import pytest

from chainsim.explore.mutants import Planted, planted
from chainsim.results.run_result import RunResult
from chainsim.runs.build import build
from chainsim.simulation.swaps import swapped
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, FaultChanged, NodeChanged, Reached, Record, Signed
from consensus.messages import NULL_DIGEST
from consensus.pbft.catch_up import CatchUp
from consensus.types import Digest, NodeId
from nodes.client import Client
from nodes.mempool import Mempool
from scenarios.loader import load

SLOT = 25
"""The slot that goes wrong, in the two files that name one."""
SEEDS = (1, 2)


class Story:
    """A shipped scenario's run, and what its trace says."""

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
        """The batch that each validator executed in a slot; each at most once in a life."""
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
        return Story(name).result.exit_code


def _mutant(number: int) -> AbstractContextManager[None]:
    return planted(Planted("tests.mutants", number))


# -- only-the-primary-committed ------------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
def test_rule_13_what_only_the_primary_decided_binds_the_next_view(seed: int) -> None:
    story = Story("only-the-primary-committed", seed)
    assert story.result.exit_code == 0, story.why()
    changed = min(story.entered(1).values())
    decided = [r for r in story.reached("committed", SLOT) if r.at_us < changed]
    assert [(r.node, r.view) for r in decided] == [("v0", 0)]
    prepared = {r.node for r in story.reached("prepared", SLOT) if r.view == 0}
    assert prepared == {"v0", "v1", "v2"}
    ran = [r for r in story.records if isinstance(r, Executed) and r.sequence == SLOT]
    assert [r.node for r in ran if r.at_us < changed] == ["v0"]
    assert set(story.executed(SLOT).values()) == {decided[0].digest} != {NULL_DIGEST}
    assert set(story.executed(SLOT)) == {"v0", "v1", "v2", "v3"}
    later = [r for r in story.reached("committed", SLOT) if r.at_us >= changed]
    assert {r.view for r in later} == {1}


@pytest.mark.parametrize("number", [8, 10])
def test_a_view_change_that_carries_too_little_loses_it(number: int) -> None:
    """VIEW-CHANGEs without P. Row 10, P of the last view only, is harmless with one view change:
    so it must pass, or the scenario fails for another reason than the one it is named after."""
    code = _exit_code("only-the-primary-committed", _mutant(number))
    assert code == (0 if number == 10 else 3)


# -- lone-prepared-is-discarded ----------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
def test_rule_14_a_certificate_that_nobody_reports_binds_nobody(seed: int) -> None:
    story = Story("lone-prepared-is-discarded", seed)
    assert story.result.exit_code == 0, story.why()
    changed = min(story.entered(1).values())
    early = [r for r in story.reached("prepared", SLOT) if r.at_us < changed]
    assert [(r.node, r.view) for r in early] == [("v3", 0)]
    assert not [r for r in story.reached("committed", SLOT) if r.at_us < changed]
    cut = next(r for r in story.records if isinstance(r, FaultChanged) and r.nodes == ("v3",))
    # It is cut off at that moment, which is told when its fsync is over.
    assert cut.at_us < early[0].at_us < cut.at_us + 10_000
    assert set(story.executed(SLOT)) == {"v0", "v1", "v2", "v3"}
    assert set(story.executed(SLOT).values()) == {NULL_DIGEST} != {early[0].digest}
    # Later slots were decided in view 0 already, and keep their batches behind the null one.
    waited = [r for r in story.reached("committed") if r.sequence > SLOT and r.at_us < changed]
    assert {r.node for r in waited} >= {"v0", "v1", "v2"}


def test_rule_18_its_requests_take_effect_once_in_a_later_slot() -> None:
    story = Story("lone-prepared-is-discarded")
    done = [(r.client, r.number) for block in story.result.chain for r in block.receipts]
    assert len(done) == len(set(done)) == 190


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
def test_a_discarded_slot_must_be_filled_and_its_requests_kept(broken: object) -> None:
    assert _exit_code("lone-prepared-is-discarded", broken()) in (1, 4)  # type: ignore[operator]


# -- missed-two-view-changes -------------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
def test_rule_16_who_missed_two_view_changes_joins_the_third_view(seed: int) -> None:
    story = Story("missed-two-view-changes", seed)
    assert story.result.exit_code == 0, story.why()
    windows = [r for r in story.records if isinstance(r, FaultChanged) and r.nodes == ("v3",)]
    begins, ends = (next(r.at_us for r in windows if r.active is on) for on in (True, False))
    for view in (1, 2):
        times = story.entered(view)
        assert {"v0", "v1", "v2"} <= set(times)
        assert all(begins < at_us < ends for node, at_us in times.items() if node != "v3")
    assert "v3" not in story.entered(1)
    assert story.entered(2)["v3"] > ends
    assert not story.reached("state-transferred"), "blocks came with their certificates"
    died = next(r for r in story.records if isinstance(r, NodeChanged) and r.state == "down")
    assert died.node == "v1"
    assert died.at_us > story.entered(2)["v3"]
    back = next(
        r
        for r in story.records
        if isinstance(r, NodeChanged) and r.node == "v1" and r.at_us > died.at_us
    )
    with_v3 = [r for r in story.reached("committed") if died.at_us < r.at_us < back.at_us]
    assert {r.node for r in with_v3} == {"v0", "v2", "v3"}
    assert {r.view for r in with_v3} == {2}


def test_without_new_views_sent_again_it_stays_behind() -> None:
    assert _exit_code("missed-two-view-changes", _mutant(20)) in (1, 4)


# -- chaotic-start -----------------------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
def test_who_sent_before_anybody_was_up_is_served(seed: int) -> None:
    story = Story("chaotic-start", seed)
    assert story.result.exit_code == 0, story.why()
    booted: dict[NodeId, int] = {}
    for record in story.records:
        if isinstance(record, NodeChanged) and record.state == "up" and record.node[0] == "v":
            booted.setdefault(record.node, record.at_us)
    assert list(booted) == ["v4", "v2", "v6", "v1", "v3", "v5", "v0"]
    assert len(set(booted.values())) == 7
    sent = [r for r in story.records if isinstance(r, Signed) and r.type == "request"]
    assert sent[0].at_us < booted["v4"]
    first = next(r for r in story.records if isinstance(r, Executed))
    assert booted["v3"] < first.at_us < booted["v0"], "a quorum, and not its first primary"
    # Late as it is, it leads view 0 as long as nobody tells: nobody follows.
    assert {r.node for r in story.reached("pre-prepare-accepted") if r.view == 0} <= {"v0"}
    assert not [r for r in story.reached("prepared") if r.view == 0]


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
def test_a_start_without_patience_fails(broken: object) -> None:
    assert _exit_code("chaotic-start", broken()) in (1, 4)  # type: ignore[operator]


def test_without_blocks_sent_again_somebody_stays_behind() -> None:
    silent = swapped((CatchUp, "_resend_blocks", lambda self, before, now: None))
    assert _exit_code("chaotic-start", silent) == 4
