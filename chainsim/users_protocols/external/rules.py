"""Enforces the rules for a node of a user's consensus protocol, and translates its reports for the
checks.

The protocol is a Python subclass of ``Node`` or a child process. It orders *tokens*, strings that
stand for batches of requests. The simulator's checks read two kinds of report. A *milestone* marks
progress, such as a commit. A *claim* is a fact that a node asserts and the checks hold it to, such
as "I voted for X in round 3".

Such a protocol runs either in a full simulation (``replica.py``) or alone, without ledger and
clients (``protocol_run/``). Each has its own code for sends, timers and writes, but both apply
these rules through ``NodeRules``:

- A node decides log indexes from 1 on, without gaps. Each decision is a submitted token or a no-op.
  It becomes a ``committed`` milestone even if it repeats an index, so that the agreement check sees
  every decision. The milestone's ``cause`` holds the protocol's own digest of the block, if any.
- A node may skip ahead by adopting a snapshot, but only over indexes that honest nodes have
  decided.
- A node may name only a peer as its leader. Naming itself counts as winning an election.
- A claim must be well formed. Those of Byzantine nodes are ignored.
- A node stays within ``limits.py``.

A breach by an honest node ends the run. A Byzantine node only falls silent.
"""

from collections.abc import Callable, Iterable
from typing import Final, NamedTuple, NoReturn, cast

from msgspec import DecodeError, json

from chainsim.support.text.foreign import sanitise_text
from chainsim.users_protocols.external import limits, wire
from consensus.claims import Rule, Scope
from consensus.declaration import LEADER_ELECTED
from consensus.declaring.external import INVALID_DECISION, PARENT
from consensus.effects import Claim, Milestone
from consensus.errors import InvalidClaim
from consensus.messages import NULL_DIGEST
from consensus.types import Digest

COMMITTED: Final = "committed"
MAX_PANIC: Final = 2000
"""The maximum length of the shown text of a *panic*, a node's report of its own failure."""

Facts = list[Milestone | Claim]
"""The reports of a node, in the form in which the checks read them."""


class SharedRun(NamedTuple):
    """The parts of a run that the rules of all its nodes share."""

    peers: tuple[str, ...]
    log: dict[int, str | None]
    """The token of the first honest decision at each index. ``NodeRules`` fills it."""
    digest_of: Callable[[str], Digest | None]
    """Returns the digest of a token's batch, or None if the token was never submitted."""
    in_flight: Callable[[], Iterable[tuple[str, int]]]
    """Lists the sender and the size of each copy of a message that has yet to arrive."""
    fail: Callable[[str, str, str], NoReturn]
    """Raises ``ChildFailure``, given the kind of failure, its description and the node."""


class NodeRules:
    """Applies the rules to one node, and tracks its state since its last boot. A breach raises
    ``ChildFailure``."""

    def __init__(self, run: SharedRun, id_: str, *, is_byzantine: bool) -> None:
        self._run = run
        self.id: Final = id_
        self.is_byzantine = is_byzantine
        self.decided = 0
        """The length of the node's ledger."""
        self.term = 0
        """The term of the leader ``elected``."""
        self.elected = ""
        """The last leader that the node has named."""
        self.leader: str | None = id_
        """The node that should get new tokens. A node that names no leaders gets them all."""
        self.leader_changes = 0
        """How often the node has reported a new leader or term; 0 if it names no leaders."""
        self.halted = ""
        """The reason why the node must take no further action; empty while it may."""
        self._named: wire.Leader | None = None
        self._follows_leader = False
        self._usage: limits.Usage | None = None
        self._refuse_sends: Callable[[str], None] | None = None
        self._traffic = limits.FloodDetector()
        self._instant_us = 0
        self._events_at_instant = 0

    def begin(
        self, boot: wire.Boot, greeting: wire.Greeting, refuse_sends: Callable[[str], None] | None
    ) -> None:
        """Reset the state for a node that boots. ``greeting`` has what its protocol declares.

        For a Python ``Node``, limits are enforced inside its own calls, so that the traceback shows
        the user's line: it counts its disk use and timers itself, and passes ``refuse_sends``, a
        callback that makes its next send fail. A child process has no such callback (None), and its
        limits are enforced here.
        """
        self.decided = boot.decided
        self.term = 0
        self.elected = ""
        self.leader = None if "leader" in greeting.features else self.id
        # A child process must declare the feature "leader" to get tokens only while it leads. A
        # ``Node`` opts in by calling ``set_leader``.
        self._follows_leader = "leader" in greeting.features or refuse_sends is not None
        self.halted = ""
        self._named = None
        self._refuse_sends = refuse_sends
        self._usage = limits.Usage(boot.disk) if refuse_sends is None else None

    @property
    def is_piped(self) -> bool:
        """Whether the node runs in a child process, behind a pipe."""
        return self._refuse_sends is None

    def fail(self, kind: str, what: str) -> None:
        """Fail the run for an error of the protocol; if the node is Byzantine, only silence it."""
        if not self.is_byzantine:
            self._run.fail(kind, sanitise_text(what), self.id)
        self.halted = sanitise_text(what)

    # Limits

    def count(self, effect: wire.Effect) -> None:
        """Count a child process's timer or disk write against its limits."""
        if self._usage is not None:
            try:
                self._usage.add(effect)
            except limits.Oversized as error:
                self.fail("oversized", str(error))

    def count_expiry(self, timer: str) -> None:
        """Stop counting a timer of a child process."""
        if self._usage is not None:
            self._usage.timers.discard(timer)

    def count_own_event(self, now_us: int) -> None:
        """Count an event that the node caused itself, such as a timer's expiry. Too many at the
        same virtual time are a livelock."""
        if now_us != self._instant_us:
            self._instant_us = now_us
            self._events_at_instant = 0
        self._events_at_instant += 1
        if self._events_at_instant > limits.MAX_EVENTS_AT_ONCE:
            self.fail("livelock", f"had {limits.MAX_EVENTS_AT_ONCE:,} events in no virtual time")

    def count_sends(self, copies: int, size_bytes: int) -> None:
        """Count sent messages of ``size_bytes`` in all, and stop a node that floods the network.
        The run's ``in_flight`` must already include these messages."""
        # Counting all messages in flight is slow, so it is done only now and then.
        if not self._traffic.is_census_due(copies, size_bytes):
            return
        excess = self._traffic.excess(self.id, self._run.in_flight())
        if excess and self._refuse_sends is not None and not self.is_byzantine:
            self._refuse_sends(excess)
        elif excess:
            self.fail("oversized", excess)

    def may_send_to(self, receiver: str) -> bool:
        if receiver in self._run.peers:
            return True
        self.fail("misuse", f'sent to "{receiver}", which is not one of its peers')
        return False

    # Reports

    def report(self, effect: wire.Effect) -> Facts:
        """Apply the rules to an effect, and return its milestones or claim. Sends, timers, writes
        and notes have none."""
        # Comparing types is much faster than ``match``.
        if type(effect) is wire.Leader:
            return self._follow(effect)
        if type(effect) is wire.Decide:
            return self._decide(effect)
        if type(effect) is wire.Snapshot:
            return self._adopt(effect.index)
        if type(effect) is wire.Claim and not self.is_byzantine:
            return self._claim(effect)
        if type(effect) is wire.Panic:
            self.fail("panic", f"panicked: {effect.text[:MAX_PANIC]}")
        return []

    def _follow(self, named: wire.Leader) -> Facts:
        if named.id is not None and named.id not in self._run.peers:
            self.fail("misuse", f'named the leader "{named.id}", which is not a peer')
            return []
        if named == self._named:
            return []
        self._named = named
        if self._follows_leader:
            self.leader = named.id
            self.leader_changes += 1
        if named.id is None:
            return []
        self.term = named.term
        self.elected = named.id
        return [Milestone(LEADER_ELECTED, named.term)] if named.id == self.id else []

    def _decide(self, decide: wire.Decide) -> Facts:
        index = decide.index
        if index > self.decided + 1:
            gap = f"decided index {index}, but its ledger ends at {self.decided}"
            self.fail("misuse", f"{gap}. Decide no-ops too, or report a snapshot")
            return []
        facts: Facts = []
        token = decide.token
        if token is not None and self._run.digest_of(token) is None:
            cause = f'decided the token "{sanitise_text(token)}", which was never submitted'
            facts.append(Milestone(INVALID_DECISION, self.term, index, cause=cause))
            token = None  # a full run goes on, with an empty block
        if not self.is_byzantine:
            self._run.log.setdefault(index, token)
        if decide.parent:
            facts.append(Milestone(PARENT, self.term, index, cause=_escaped(decide.parent)))
        facts.append(self._commit(index, token, _escaped(decide.digest)))
        return facts

    def _adopt(self, end: int) -> Facts:
        """Commit the honest decisions up to ``end``, to which the node's snapshot has skipped."""
        facts: Facts = []
        for index in range(self.decided + 1, end + 1):
            if index not in self._run.log:
                cause = f"adopted a snapshot with index {index}, which no honest node has decided"
                facts.append(Milestone(INVALID_DECISION, self.term, index, cause=cause))
                self.halted = cause
                break
            facts.append(self._commit(index, self._run.log[index], ""))
        return facts

    def _commit(self, index: int, token: str | None, own_digest: str) -> Milestone:
        self.decided = max(self.decided, index)
        digest = NULL_DIGEST if token is None else self._run.digest_of(token)
        assert digest is not None
        return Milestone(COMMITTED, self.term, index, digest, own_digest)

    def _claim(self, claim: wire.Claim) -> Facts:
        try:
            return [self._decoded(claim)]
        except InvalidClaim as error:
            self.fail("misuse", f'made an invalid claim about "{claim.key}": {error}')
            return []

    def _decoded(self, claim: wire.Claim) -> Claim:
        """Decode a claim. The checks get it at once (``waits_for_disk=False``), because a user's
        protocol is itself responsible for syncing its disk first."""
        # A Python ``Node`` has already checked the size, when the claim was made.
        if self.is_piped and len(claim.value) > wire.MAX_CLAIM_BYTES:
            limit = f"{wire.MAX_CLAIM_BYTES:,} bytes"
            raise InvalidClaim(f"its value has more than {limit}. Claim a hash of it")
        try:
            value = json.decode(claim.value)
        except (DecodeError, ValueError, RecursionError) as error:
            raise InvalidClaim(str(error)) from None
        rule = cast(Rule, claim.rule)
        scope = cast(Scope, claim.scope)
        return Claim(claim.key, value, rule, scope, waits_for_disk=False, by=claim.by)


def _escaped(digest: str | None) -> str:
    """Return a protocol's own digest of a block in a form that is safe to print; "" for None."""
    return (digest or "").encode("unicode_escape").decode()
