"""Five published bugs that measure the search. Don't tune the search on them."""

from consensus.raft.election import Election
from consensus.raft.follower import Follower
from tests.mutants.published_bugs import Bug

BUGS = (
    Bug(
        name="commit-beyond-match",
        source="github.com/atomix/copycat/issues/265",
        mistake="A follower commits entries that it has not compared with the leader's log.",
        breaks="agreement",
        raft=(
            (Follower, "_accept", "commit_index, match)", "commit_index, self._log.last.index)"),
        ),
    ),
    Bug(
        name="longest-log-wins",
        source="github.com/sile/noraft/pull/22 and github.com/streed/simpleRaft/issues/10",
        mistake="A voter compares the logs' lengths, but not the terms of their last entries.",
        breaks="agreement",
        raft=(
            (
                Election,
                "_is_up_to_date",
                "(request.last_term, request.sequence) >= (last.term, last.index)",
                "request.sequence >= last.index",
            ),
        ),
    ),
    Bug(
        name="unproven-valid-round",
        source="github.com/ArkEcosystem/mainsail/pull/1482",
        mistake="A proposal's valid round releases a lock without that round's prevotes as proof.",
        breaks="agreement",
        tendermint=(
            (
                "valid < 0 or (valid in polkas and polkas[valid][0].value == value)",
                "valid < self.round",
            ),
        ),
    ),
    Bug(
        name="mixed-commit",
        source="github.com/Scottcjn/Rustchain/pull/2087; transposed from PBFT's commits",
        mistake="Precommits for different values count towards one quorum.",
        breaks="agreement",
        tendermint=(
            (
                'for votes in self.quorums("precommit").values():',
                """by_round = {}
        for (round_, step, value), by_signer in self.current().items():
            if step == "precommit" and value != NIL:
                by_round.setdefault(round_, {}).update(by_signer)
        for votes in [[*it.values()] for it in by_round.values() if len(it) >= self.quorum]:""",
            ),
        ),
    ),
    Bug(
        name="second-vote-in-a-round",
        source="Bano et al., Twins: BFT Systems Made Robust (2021), a bug that the authors "
        "injected; transposed from DiemBFT",
        mistake="A validator votes for a second value in a round in which it has voted.",
        breaks="agreement",
        tendermint=(
            (
                "if step in self.done:",
                """is_new = step != "propose" and value != NIL and step + value not in self.done
        if is_new:
            self.done.add(step + value)
        elif step in self.done:""",
            ),
        ),
    ),
)
