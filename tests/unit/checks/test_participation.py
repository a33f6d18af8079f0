"""The participation check on synthetic traces: absence, exemptions and unjudged runs."""

from typing import Any

import msgspec
import pytest

from chainsim.checks.base import CheckResult
from chainsim.checks.context import NodeStatus
from chainsim.checks.suite import CheckSuite
from chainsim.testing import cluster
from chainsim.trace.records import Hindered, NodeChanged, Reached, Record
from consensus.declaration import Declaration
from consensus.messages import Prepare
from consensus.protocol import TransferStatus
from tests.cases import sized
from tests.unit.checks.story import NAMES, SECOND, Act, Story, hear, judge

BOUND_S = 12
"""12 status intervals of a second, on lines without delay."""
OTHERS = NAMES[:3]


class Blocks:
    """Blocks at even intervals; ``without`` gives the seconds in which v3 doesn't vote."""

    def __init__(self, last_s: int, without: range = range(0), every_s: int = 1) -> None:
        self.story = Story()
        self.records: list[Record] = [NodeChanged(0, name, "up") for name in NAMES]
        for second in range(1, last_s + 1, every_s):
            block = self.story.block(second * SECOND, [Act("alice", second)])
            names = OTHERS if second in without else NAMES
            self.story.decide(second * SECOND, block, names)
        self.records += self.story.records
        self.last_s = last_s

    def verdict(self, *more: Record, end_s: int = 0, **changes: Any) -> CheckResult:
        """Changes named like a node go to the end's status, others to the context."""
        nodes = {name: status for name, status in changes.items() if name in NAMES}
        context = {name: value for name, value in changes.items() if name not in NAMES}
        records = sorted([*self.records, *more], key=lambda record: record.at_us)
        end = self.story.end((end_s or self.last_s) * SECOND, **nodes)
        return judge("participation", self.story.context(**context), records, end)


def at(second: float) -> int:
    return int(second * SECOND)


def left(node: str, view: int, second: float) -> Reached:
    return Reached(at(second), node, "view-change-started", view, 1, b"")


def entered(node: str, view: int, second: float) -> Reached:
    return Reached(at(second), node, "new-view-entered", view, 1, b"")


def status(view: int, **changes: Any) -> NodeStatus:
    return NodeStatus(**{"up": True, "view": view, "active": True, "executed": 5, **changes})


# -- votes -------------------------------------------------------------------------------


def test_participation_passes_when_all_validators_vote() -> None:
    result = Blocks(5).verdict()
    assert result.judged
    assert result.detail == "4 validators took part to the end"


def test_a_validator_that_stops_voting_while_others_decide_is_reported() -> None:
    missing = range(5, 100)
    assert Blocks(5 + BOUND_S, missing).verdict().ok
    waits = status(0, executed=4, waits_for="a state piece from v1")
    result = Blocks(6 + BOUND_S, missing).verdict(statuses=lambda: {"v3": waits})
    (finding,) = result.findings
    assert (finding.node, finding.at_us, finding.category) == ("v3", at(5 + BOUND_S), "mute")
    assert finding.what.startswith(
        "From 5 s on, v3 could reach a quorum, but within 12 s it voted for no block above "
        "height 4. At 18 s, the chain was at height 17, and v3 at 4; it was "
        "waiting for a state piece from v1."
    )


def test_participation_is_judged_by_the_number_of_missed_blocks_not_by_elapsed_time() -> None:
    assert Blocks(81, range(21, 42), every_s=20).verdict().detail.endswith("took part to the end")
    unknown = Blocks(61, range(21, 62), every_s=20).verdict()
    assert not unknown.judged
    assert unknown.detail.startswith("v3 hasn't voted since block 2, but too few")
    blocks = Blocks(101, range(21, 62), every_s=20)
    assert "no block above height 1; it voted again later" in blocks.verdict().detail
    assert blocks.verdict(NodeChanged(at(20), "v3", "down"), NodeChanged(at(22), "v3", "up")).ok


def test_not_voting_on_a_byzantine_proposal_does_not_violate_participation() -> None:
    blocks, rounds = Blocks(6 + BOUND_S, range(5, 100)), Declaration(rounds=True)
    assert blocks.verdict(protocol=rounds, honest=frozenset(NAMES) - {"v0"}).ok
    assert not blocks.verdict(protocol=rounds, honest=frozenset(NAMES) - {"v1"}).ok


def test_only_a_vote_for_a_new_block_ends_an_absence() -> None:
    missing = range(5, 100)
    blocks = Blocks(6 + BOUND_S, missing)
    again = next(r for r in blocks.records if r.node == "v3" and getattr(r, "type", "") == "commit")
    assert not blocks.verdict(_later(again, 10)).ok
    assert blocks.verdict(_later(again, 10, sequence=9)).ok


def _later(record: Record, second: int, **changes: Any) -> Record:
    return msgspec.structs.replace(record, at_us=at(second), **changes)


def test_the_rejoin_bound_starts_at_the_validators_last_fault() -> None:
    blocks = Blocks(10 + BOUND_S, range(2, 100))
    lines = tuple(("v3", other) for other in OTHERS)
    cut = Hindered(at(2), "", (), lines, 0, 0, lines)
    healed = Hindered(at(10), "", (), (), 0, 0)
    assert not blocks.verdict().ok
    assert blocks.verdict(cut, healed).ok
    assert blocks.verdict(cut).ok  # it goes on
    assert not Blocks(11 + BOUND_S, range(2, 100)).verdict(cut, healed).ok
    down, up = NodeChanged(at(2), "v3", "down"), NodeChanged(at(10), "v3", "up")
    assert blocks.verdict(down, up).ok
    assert "a fault affects v3 or its primary" in blocks.verdict(down).detail


def test_slow_or_lossy_links_extend_the_rejoin_bound() -> None:
    blocks = Blocks(20 + BOUND_S, range(2, 100))
    assert not blocks.verdict().ok
    assert blocks.verdict(delay_us=2 * SECOND).ok
    assert blocks.verdict(loss_ppm=500_000).ok


def test_validators_that_cannot_vote_are_not_reported_as_absent() -> None:
    blocks = Blocks(6 + BOUND_S, range(5, 100))
    assert not blocks.verdict().ok
    assert blocks.verdict(honest=frozenset(OTHERS)).ok
    halted = Reached(at(4), "v3", "halted", 0, 4, b"", "own state at 4 differs from a quorum's")
    result = blocks.verdict(halted)
    assert "halted for good, and at most f are Byzantine: own state at 4 differs" in result.detail
    lost = blocks.verdict(halted, honest=frozenset(("v0", "v3")))
    assert lost.ok


# -- views -------------------------------------------------------------------------------


def test_a_validator_alone_in_a_view_change_is_exempt_until_others_follow() -> None:
    """Rule 12: it may vote in no view below the one that it asked for."""
    blocks = Blocks(30, range(5, 100))
    alone = blocks.verdict(left("v3", 1, 5))
    assert alone.ok
    assert "v3 waits alone for view 1 (PBFT rule 12)" in alone.detail
    others = [entered(name, 1, 10) for name in OTHERS]
    result = blocks.verdict(left("v3", 1, 5), *others)
    assert result.findings[0].at_us == at(10 + BOUND_S)
    assert blocks.verdict(left("v3", 1, 5), *(entered(name, 1, 20) for name in OTHERS)).ok


@pytest.mark.parametrize(
    ("place", "words"),
    [
        (status(0), "it was at height 5 in view 0"),
        (status(1, active=False), "it was at height 5 changing to view 1"),
    ],
)
def test_a_validator_stuck_in_an_old_view_is_reported_without_traffic(
    place: NodeStatus, words: str
) -> None:
    there = dict.fromkeys(OTHERS, status(1))
    views = [entered(name, 1, 6) for name in OTHERS]
    blocks = Blocks(5)
    assert blocks.verdict(*views, end_s=6 + BOUND_S, v3=place, **there).ok
    result = blocks.verdict(*views, end_s=7 + BOUND_S, v3=place, **there)
    (finding,) = result.findings
    assert (finding.at_us, finding.category) == (at(6 + BOUND_S), "old-view")
    assert words in finding.what
    ahead = status(2, active=False)
    assert blocks.verdict(*views, left("v3", 2, 6), end_s=60, v3=ahead, **there).ok


def test_an_endless_state_transfer_is_reported_without_traffic() -> None:
    began = Reached(at(2), "v3", "state-transfer-started", 0, 8, b"")
    fetches = status(0, fetching=True, waits_for="a state piece from v1")
    assert Blocks(5).verdict(began, end_s=2 + BOUND_S, v3=fetches).ok
    assert Blocks(5).verdict(began, end_s=3 + BOUND_S, v3=status(0)).ok
    (finding,) = Blocks(5).verdict(began, end_s=3 + BOUND_S, v3=fetches).findings
    assert (finding.node, finding.at_us, finding.category) == ("v3", at(2 + BOUND_S), "mute")
    assert "it did not finish its state transfer" in finding.what
    assert "it was waiting for a state piece from v1" in finding.what


def test_a_finding_names_a_restarting_transfer_as_it_was_at_the_violation_not_at_the_end() -> None:
    blocks = Blocks(30, range(5, 25))
    starts = [Reached(at(second), "v3", "state-transfer-started", 0, 8, b"") for second in (6, 9)]
    fetches = status(0, fetching=True, transfer=TransferStatus(16, SECOND, 39, 500))
    [finding] = blocks.verdict(*starts, statuses=lambda: {"v3": fetches}).findings
    assert finding.stall is not None
    assert (finding.at_us, finding.height, finding.stall.cause) == (at(17), 4, "transfer-restarts")
    assert finding.stall.stuck.endswith("above height 4; it voted again later.")
    assert finding.stall.activity == (
        "At 18 s, the chain was at height 17, and v3 at 4; "
        "its state transfer began at 6 s and had restarted 40 times."
    )


def test_the_run_continues_while_a_validator_may_still_rejoin() -> None:
    blocks = Blocks(5)
    views = [entered(name, 1, 6) for name in OTHERS]
    suite = CheckSuite(blocks.story.context(), ["participation"])
    hear(suite, [*blocks.records, *views])
    there = dict.fromkeys(OTHERS, status(1))
    assert suite.wants_more(at(6), {**there, "v3": status(0)})
    assert suite.wants_more(at(6), {**there, "v3": status(1, active=False)})
    assert not suite.wants_more(at(6), {**there, "v3": status(1)})
    assert not suite.wants_more(at(6), {**there, "v3": status(2, active=False)})
    assert not suite.wants_more(at(7 + BOUND_S), {**there, "v3": status(0)})
    assert not suite.wants_more(at(6), {**there, "v3": status(0, up=False)})


# -- what isn't known --------------------------------------------------------------------


def test_participation_is_not_judged_without_blocks_after_the_fault() -> None:
    """A member shows that it is back by a vote, and by nothing else."""
    held, healed = Hindered(at(6), "", ("v3",), (), 0, 0), Hindered(at(8), "", (), (), 0, 0)
    result = Blocks(5).verdict(held, healed, end_s=60)
    assert not result.judged
    assert result.detail == "v3 had nothing to vote for since 8 s"
    assert Blocks(9).verdict(held, healed).judged
    assert not Blocks(0).verdict().judged


def test_participation_uses_the_deciding_vote_that_the_protocol_declares() -> None:
    """Rounds count from 0 with each block, so they leave nobody behind or ahead."""
    blocks, rounds = Blocks(6 + BOUND_S, range(5, 100)), Declaration(rounds=True)
    assert not blocks.verdict(left("v3", 1, 5), protocol=rounds).ok
    there = dict.fromkeys(OTHERS, status(1))
    assert Blocks(5).verdict(end_s=60, protocol=rounds, v3=status(0), **there).ok
    one_phase = Blocks(5)
    one_phase.records = [r for r in one_phase.records if getattr(r, "type", "") != "commit"]
    assert not one_phase.verdict().judged
    assert one_phase.verdict(protocol=Declaration(votes=(Prepare,))).judged


@pytest.mark.parametrize(("gap_us", "ok"), [(SECOND // 10, True), (SECOND, False)])
def test_blocks_missed_in_one_burst_after_idle_time_count_as_one(gap_us: int, ok: bool) -> None:
    blocks = Blocks(2, range(2, 3))
    story, known = blocks.story, len(blocks.story.records)
    for index in range(5):
        at_us = 60 * SECOND + index * gap_us
        story.decide(at_us, story.block(at_us, [Act("alice", 3 + index)]), OTHERS)
    assert blocks.verdict(*story.records[known:], end_s=66).ok == ok


def test_a_member_need_not_commit_until_its_prepares_are_no_longer_delayed() -> None:
    def delay(second: int, kind: str) -> Hindered:
        return Hindered(at(second), "", (), (), 0, 0, delayed=(((kind,), (("v0", "v3"),)),))

    blocks = Blocks(40, range(5, 100))
    result = blocks.verdict(delay(4, "prepare"))
    assert result.ok
    assert "a fault affects v3" in result.detail
    assert not blocks.verdict(delay(4, "commit")).ok
    assert not blocks.verdict(delay(30, "prepare")).ok
    healed = blocks.verdict(delay(4, "prepare"), Hindered(at(20), "", (), (), 0, 0))
    assert "From 20 s on, v3 could reach a quorum" in healed.detail


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize("by", sized(["3s"], ["50ms", "3s"]))
def test_commits_that_pass_delayed_prepares_raise_no_alarm(protocol: str, by: str) -> None:
    c = cluster(4, protocol=protocol)
    c.delay("prepare", by=by, to="r2")
    for number in range(50):
        c.submit(f"payment-{number}")
        c.run_for("1s")
    c.heal()
    c.settle()
    assert len(c.final) == 50
    c.check()
