"""Rule 19: each of Raft's claims exposes its mistake in a run that ends without a fork."""

from collections.abc import Callable

import pytest

from chainsim.testing import Cluster, cluster
from consensus.raft.election import Election
from consensus.raft.leader import Leader
from consensus.raft.log import Log
from tests.mutants.edits import Edit, table

pytestmark = pytest.mark.slow


def led_by_r0() -> Cluster:
    # The scripts rely on the order of the election time-outs, which derive from the chain id.
    c = cluster(n=3, protocol="raft")
    c.submit("a")
    c.run_for("300ms")
    return c


def crash_follower() -> Cluster:
    c = led_by_r0()
    c.crash("r1", for_="1ms")
    c.run_for("10ms")
    return c


def crash_leader_before_its_fsync() -> Cluster:
    c = led_by_r0()
    c.isolate("r2")
    c.fault("slow-fsync", node="r0", factor=1000.0)
    c.submit("b")
    c.run_for("150ms")
    c.crash("r0", for_="1ms")
    c.run_for("10ms")
    return c


def elect_r0_again_without_r2() -> Cluster:
    c = led_by_r0()
    c.crash("r2")
    c.drop("request-vote", from_="r1")
    c.isolate("r0", for_="600ms")
    c.run_until("leader-elected", node="r0")
    c.run_for("100ms")
    return c


def let_outdated_r2_stand() -> Cluster:
    c = led_by_r0()
    c.isolate("r2", for_="200ms")
    c.submit("b")
    c.run_for("150ms")
    c.crash("r0")
    c.drop("request-vote", from_="r1")
    c.drop("append-entries", optional=True)  # under correct code, nobody becomes leader
    c.run_for("1s")
    return c


NEW_PROGRESS = "{peer: Progress(self._log.last.index + 1) for peer in core.peers}"
MISTAKES: dict[str, tuple[Edit, Callable[[], Cluster], str]] = {
    "vote-not-stored": (
        (Log, "set_term_and_vote", "TermAndVote(term, voted_for)", 'TermAndVote(term, "")'),
        crash_follower,
        "voted",
    ),
    "entry-not-stored": (
        (Log, "store", 'self._emit(Persist("log", entry))', "pass"),
        crash_follower,
        "stored",
    ),
    "own-copy-counted-early": (
        (Leader, "propose", "AwaitSync(", "SetTimer("),
        crash_leader_before_its_fsync,
        "stored",
    ),
    "match-index-survives-terms": (
        (Leader, "start", NEW_PROGRESS, f"self.progress or {NEW_PROGRESS}"),
        elect_r0_again_without_r2,
        "stored",
    ),
    "outdated-candidate-wins": (
        (Election, "on_request", " and self._is_up_to_date(request)", ""),
        let_outdated_r2_stand,
        "committed",
    ),
}


def violations(c: Cluster) -> set[tuple[str, str]]:
    safety = (check for check in c.result().checks if check.kind == "safety")
    return {(check.name, finding.category) for check in safety for finding in check.findings}


@pytest.mark.filterwarnings("ignore:`drop` can't lose single messages")
@pytest.mark.parametrize("name", MISTAKES)
def test_rule_19_claims_check_fails_for_each_raft_mutant_and_passes_for_correct_code(
    name: str,
) -> None:
    edit, script, key = MISTAKES[name]
    assert violations(script()) == set()
    with table(0, [(name, "claims", (edit,))])[0].apply():
        assert violations(script()) == {("claims", key)}
