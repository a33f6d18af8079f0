"""The Raft replica: applies the rules on terms, and routes events to the roles.

``view`` is Raft's term. Rule numbers are those of ``consensus/raft/README.md``.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from consensus.common.reception import Reception
from consensus.common.submitter import RESUBMIT, Submitter
from consensus.declaration import Declaration
from consensus.declaring.opaque import OpaqueDeclaration
from consensus.effects import Effect, SetTimer, TimerKey, timer_name
from consensus.events import Boot, Event, Executed, LinkChanged, Receive, TimerFired
from consensus.idle import Idle
from consensus.messages import Batch, Message, Request
from consensus.outcomes import OutcomeObserver, Reason
from consensus.protocol import Environment
from consensus.raft import claims
from consensus.raft.core import ELECTION, Core, Role
from consensus.raft.election import Election
from consensus.raft.follower import Follower
from consensus.raft.leader import HEARTBEAT, SYNCED, Leader
from consensus.raft.log import Entry, TermAndVote
from consensus.raft.messages import AppendEntries, AppendReply, RequestVote, Rpc, VoteReply
from consensus.types import NodeId, Sequence, View

WATCHED_TIMEOUTS: Final = 16
"""The number of minimum election time-outs for which a failing pre-candidate is observed before
idle time is skipped. Its time-outs vary, so measuring its traffic takes several."""


class Requests(Submitter):
    """Batches and forwards client requests (rule 18)."""

    def retry(self, now_us: int) -> list[Effect]:
        """Only forward the waiting requests: a Raft leader never needs to propose one twice."""
        return self.forward()


class Replica(Reception):
    """One validator's Raft state machine; implements ``consensus.protocol.ConsensusProtocol``."""

    TIMER_NAMES: ClassVar = ("election", "lease", "heartbeat", "check-quorum", "batch", "resubmit")
    DECLARATION: ClassVar[Declaration] = OpaqueDeclaration(
        family="raft",
        others=(AppendEntries, AppendReply, RequestVote, VoteReply),
        replication=(AppendEntries, AppendReply),
        log_record=Entry | TermAndVote,
        fault_model="crash",
        links="ordered",
        forwards_to_leader=True,
        words={
            "view": "term",
            "primary": "leader",
            "backup": "follower",
            "view change": "leader change",
        },
    )
    active: Final = True
    stable: Final = 0

    def __init__(self, environment: Environment) -> None:
        super().__init__()
        self._outcome_observer: OutcomeObserver | None = None
        self.committee: Final = environment.committee
        self.core: Final = Core(environment)
        self.core.before_signing = self.before_signing
        self.executed: Sequence = 0
        self.elected_leader: NodeId = ""
        """The last leader that this validator knew."""
        self._leader: Final = Leader(self.core)
        self._follower: Final = Follower(self.core)
        self._election: Final = Election(self.core, self._leader.start)
        self._requests: Final = Requests(environment, self._propose)
        self._followed = (0, "")
        """The term and leader that ``_requests`` was last told of."""

    @property
    def view(self) -> View:
        return self.core.log.term

    @property
    def established_leader(self) -> NodeId:
        """The present leader, once its first entry is executed here; otherwise empty."""
        log = self.core.log
        return self.core.leader if log.entries[self.executed].term == log.term else ""

    @property
    def ignores_repeats(self) -> bool:
        """Nothing is sent when a client retransmits a request that is in the pool."""
        return True

    def before_signing(self, message: Message) -> Message:
        """Override this to change a rule: return ``message``, or a changed copy to sign instead."""
        return message

    def before_replying(self, message: Message) -> Message:
        """Override this to change a reply to a client: return ``message``, or a changed copy."""
        return message

    def counts_vote(self, vote: Rpc) -> bool:
        """Override this to change whether a peer's ``VoteReply`` or ``AppendReply`` counts."""
        return vote.view == self.view

    def report_outcomes_to(self, observer: OutcomeObserver) -> None:
        self._outcome_observer = observer

    def handle(self, event: Event) -> list[Effect]:
        core = self.core
        match event:
            case Receive(message=arrived):
                message = self._screened(arrived) if self.screens_messages else arrived
                match message:
                    case Rpc():
                        reason = self._sender_flaw(message) or self._on_rpc(message)
                    case Request():
                        reason, effects = self._requests.admit(message)
                        core.effects.extend(effects)
                    case None:
                        reason = Reason.DROPPED_BY_HOOK
                    case _:
                        reason = Reason.MALFORMED
                if self._outcome_observer is not None:
                    self._outcome_observer.on_received(arrived, message or arrived, reason)
            case TimerFired(forced="election"):
                self._election.start()  # even if the lease, its first stage, has not run out
            case TimerFired(key=key):
                self._on_timer(event.now_us, key)
            case Executed(sequence=index):
                self.executed = index
                self._requests.executed(core.log.entries[index].batch)
            case LinkChanged(peer=peer, up=False):
                self._leader.on_link_reset(peer)
            case Boot():
                self._boot(event)
        self._serve_clients(event.now_us)
        effects = core.effects.copy()
        core.effects.clear()
        return effects

    def _boot(self, boot: Boot) -> None:
        """Start as a follower. In a new network, the first validator campaigns early (rule 4)."""
        core = self.core
        core.log.restore(boot)
        core.effects.extend(claims.restored(core.env.id, core.log))
        core.log.repair(boot)
        self.executed = core.commit_index = len(boot.blocks)
        core.await_leader(Role.FOLLOWER)
        if core.log.term == 0 and core.env.id == self.committee.ids[0]:
            core.emit(SetTimer(ELECTION, core.heartbeat_us))  # once the connections are open

    def _sender_flaw(self, rpc: Rpc) -> Reason | None:
        env = self.core.env
        if rpc.chain != env.chain:
            return Reason.WRONG_CHAIN
        if rpc.sender not in self.core.peers:
            return Reason.OWN_MESSAGE if rpc.sender == env.id else Reason.NOT_A_MEMBER
        key = self.committee.public_key(rpc.sender)
        if env.verifier.verify(key, rpc.signing_bytes, rpc.signature):
            return None
        env.reject("bad-signature")
        return Reason.BAD_SIGNATURE

    def _on_rpc(self, rpc: Rpc) -> Reason:
        """Adopt a higher term (rules 1 and 5), and drop replies of a lower one (rule 2)."""
        core = self.core
        # While the leader is alive, ignore candidates, so that one with a bad link can't depose it.
        if isinstance(rpc, RequestVote) and core.leader and rpc.view >= core.log.term:
            return Reason.LEADER_ALIVE  # rule 8
        is_pre_vote = isinstance(rpc, RequestVote) and rpc.pre_vote
        if rpc.view > core.log.term and not is_pre_vote:
            core.enter_term(rpc.view)
        match rpc:
            case AppendEntries():
                return self._follower.on_append(rpc)
            case AppendReply() if self.counts_vote(rpc):
                return self._leader.on_reply(rpc)
            case RequestVote():
                return self._election.on_request(rpc)
            case VoteReply() if self.counts_vote(rpc):
                return self._election.on_reply(rpc)
        return Reason.OLD_VIEW if rpc.view < core.log.term else Reason.UNCOUNTED_VOTE

    def _on_timer(self, now_us: int, key: TimerKey) -> None:
        if key == HEARTBEAT:
            self._leader.on_heartbeat_timer()
        elif key[0] == SYNCED:
            self._leader.on_synced(term=int(key[1]), index=int(key[2]))
        elif key != ELECTION:
            self.core.effects.extend(self._requests.on_timer(now_us, key))
        elif self.core.role is Role.LEADER:
            self._leader.check_quorum()
        elif self.core.leader:
            self.core.end_lease()
        else:
            self._election.start()

    # Client requests

    def _serve_clients(self, now_us: int) -> None:
        """Note a change of leader, and let a leader propose what is due (rule 18)."""
        core = self.core
        if self._followed != (core.log.term, core.leader):
            self._followed = core.log.term, core.leader
            self.elected_leader = core.leader or self.elected_leader
            self._requests.follow(core.leader or None)
            if core.role is Role.LEADER:
                for entry in core.log.entries[self.executed + 1 :]:
                    core.env.pool.mark_selected(entry.batch.requests)
        # Propose only when all committed entries are executed, or a new block could overtake them.
        if self.executed == core.commit_index:
            core.effects.extend(self._requests.submit_due(now_us))

    def _propose(self, _now_us: int, batch: Batch) -> list[Effect]:
        self._leader.propose(batch)
        return []

    # Optional members of the interface

    def idle(self, _now_us: int) -> Idle | None:
        """Describe the periodic heartbeats or failing pre-votes, so that idle time can be skipped.
        The period is at least the minimum election time-out, so that any silent peer is noticed."""
        core, period_us = self.core, self.core.timeout_us
        timers: dict[TimerKey, int] = {ELECTION: period_us}
        if core.role is Role.LEADER:
            timers[HEARTBEAT] = core.heartbeat_us
        elif core.role is Role.PRE_CANDIDATE:
            period_us *= WATCHED_TIMEOUTS
            timers[ELECTION] = core.election_timeout_us()
            timers[RESUBMIT] = core.env.parameters.request_timeout_us
        elif not core.leader:
            return None
        state = self._followed, core.commit_index, repr(self._leader.progress)
        return Idle(state=state, timers=timers, period_us=period_us)

    def timer_names(self, key: TimerKey) -> dict[str, int]:
        """Name a running timer for tests and faults. ``ELECTION`` has a job for each role, and a
        follower's election time-out begins with its leader's lease (rule 8)."""
        core = self.core
        if key[0] == SYNCED:
            return {}
        if key == ELECTION and core.role is Role.LEADER:
            return {"check-quorum": 0}
        if key == ELECTION and core.leader:
            return {"lease": 0, "election": core.election_timeout_us() - core.timeout_us}
        return {timer_name(key): 0}

    def inside(self, _most: int) -> Iterator[tuple[str, str]]:
        """(label, text) rows for the dashboard: the role, the log, and a leader's followers."""
        core, log = self.core, self.core.log
        yield "role", f"{core.role.value} in term {log.term}, voted for {log.voted_for or 'none'}"
        yield "log", f"ends at {log.last.index}, committed up to {core.commit_index}"
        if core.role is Role.LEADER:
            for peer, progress in self._leader.progress.items():
                yield "follower", f"{peer} has stored up to {progress.match_index}"
