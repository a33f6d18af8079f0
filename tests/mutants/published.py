"""Five published bugs on which the search is developed."""

from consensus.raft.leader import Leader
from consensus.raft.log import Log
from consensus.raft.replica import Replica
from tests.mutants.published_bugs import Bug

BUGS = (
    Bug(
        name="figure-8",
        source="Ongaro and Ousterhout, In Search of an Understandable Consensus Algorithm (2014), "
        "section 5.4.2 and figure 8",
        mistake="A leader commits an entry of an earlier term once a majority has stored it.",
        breaks="agreement",
        raft=(
            (Leader, "_advance_commit_index", " and log.entries[index].term == log.term", ""),
            # Harmless by itself: one entry per message, as with etcd's MaxSizePerMsg = 0.
            (Leader, "_unsent", "if count and size > MAX_APPEND_BYTES:", "if count:"),
        ),
    ),
    Bug(
        name="volatile-vote",
        source="github.com/NodeDB-Lab/nodedb/issues/161 and github.com/bakwc/PySyncObj/pull/202, "
        "which lose the term as well",
        mistake="The vote is not stored, so a restarted validator votes again in the same term.",
        breaks="one-leader-per-term",
        raft=((Log, "set_term_and_vote", "TermAndVote(term, voted_for)", 'TermAndVote(term, "")'),),
    ),
    Bug(
        name="stale-vote",
        source="github.com/ktoso/akka-raft/issues/46, which is raft-46 in Scott et al., "
        "Minimizing Faulty Executions of Distributed Systems (2016)",
        mistake="A candidate counts a vote that was granted in an earlier term.",
        breaks="one-leader-per-term",
        raft=((Replica, "_on_rpc", "VoteReply() if self.counts_vote(rpc):", "VoteReply():"),),
    ),
    Bug(
        name="round-skip-counts-messages",
        source="github.com/autonity/autonity/issues/347, on line 55 of the algorithm",
        mistake="A validator skips to a later round on f + 1 messages, even from a single signer.",
        breaks="liveness",
        tendermint=(
            ("self.signers(r) > self.f", "self.messages(r) > self.f"),
            (
                "    def signers(",
                """    def messages(self, round_):
        return sum(len(v) for (r, _, _), v in self.current().items() if r == round_)

    def signers(""",
            ),
        ),
    ),
    Bug(
        name="conflicting-vote-dropped",
        source="github.com/tendermint/tendermint/pull/210",
        mistake="A validator keeps only a signer's first vote of a round and step, so it cannot "
        "accept a commit that contains another one.",
        breaks="liveness",
        tendermint=(
            (
                "slots = self.log.setdefault(it.height, {})\n",
                """slots = self.log.setdefault(it.height, {})
                known = [v for (r, s, _), v in slots.items() if (r, s) == (it.round, it.step)]
                if it.step != "propose" and any(it.signer in v for v in known):
                    continue
""",
            ),
        ),
    ),
)
