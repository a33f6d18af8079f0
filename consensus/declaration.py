"""A protocol's self-description, so that no layer above ``consensus`` imports a protocol.

A ``Declaration`` tells faults, checks and reports which messages a protocol has, who leads, and
which faults it tolerates. A *sweep* searches for failures with random faults, and draws only faults
that suit the declaration. A *milestone* is a protocol step that a replica announces for the trace,
such as "prepared". A protocol is *opaque* if the checks can't read its messages, as with Raft.

A replica factory has a ``Declaration`` as its attribute ``DECLARATION``. A protocol without one is
assumed to use PBFT's messages.

Messages are recognised by base class: ``messages.Proposal`` or ``messages.Vote``. Their fields are
thus named ``view`` and ``sequence`` in every protocol; ``words`` gives the terms for display.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from functools import cached_property, lru_cache
from typing import Any, Literal

import msgspec

from consensus.accountability.evidence import Judge, Rules, public_rules
from consensus.accountability.forensics import Forensics
from consensus.conduct import Conduct, configured_conduct
from consensus.crypto import Verifier
from consensus.messages import (
    MESSAGE_TYPES,
    SHARED,
    Certificate,
    Checkpoint,
    Commit,
    CommitCertificate,
    FetchViewChange,
    Message,
    NewView,
    Prepare,
    PrePrepare,
    Proposal,
    Reply,
    Request,
    ViewChange,
    Vote,
    message_union,
)
from consensus.parameters import Parameters
from consensus.records import LogRecord
from consensus.types import (
    Committee,
    Digest,
    FaultBound,
    LeaderRule,
    NodeId,
    Sequence,
    Tolerance,
    View,
)

LEADER_ELECTED = "leader-elected"
"""The milestone of a validator that has won an election; its ``view`` is the term."""

WAIVABLE_RULES = (3, 4, 5, 6, 7, *range(9, 23), 24, 27, 30, 31, 32, 33)
"""The rules of PBFT that its executable specification judges."""

Place = tuple[View, Sequence, Digest]
"""The view, sequence and digest of a vote."""


Shown = tuple[Sequence, tuple[tuple[Sequence, View], ...]]
"""The contents of a view-change message: (the sender's last stable or decided sequence, the
(sequence, view) of each slot that it has prepared above that)."""

Opens = Callable[[tuple[bytes, int, NodeId], View, Iterable[Any], Callable[[Any], Any]], Message]
"""Builds a new-view message from ((chain, epoch, sender), view, view changes, sign function)."""

Contacts = Callable[[Committee, View], tuple[NodeId, ...]]


def rotating(committee: Committee, view: View, _last: NodeId) -> NodeId:
    """PBFT's leader rule: members lead in turn, one view each."""
    return committee.primary(view)


def contact_primary(committee: Committee, view: View) -> tuple[NodeId, ...]:
    """PBFT's contact rule: a client sends a new request to the primary only."""
    return (committee.primary(view),)


class Declaration(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """Describes a protocol's messages, certificates, leader rule, evidence and terminology."""

    proposal: type[Proposal] = PrePrepare
    """The message type with which a leader proposes a batch."""
    votes: tuple[type[Vote], ...] = (Prepare, Commit)
    """The vote types, in phase order; a quorum in the last phase decides."""
    proposal_votes: bool = True
    """Whether a leader's proposal counts as its first-phase vote."""
    changes: tuple[type[Message], ...] = (ViewChange, NewView)
    """The message types that leave a view and start the next one, in this order."""
    prepared: Callable[[Any], Shown] | None = None
    """Extracts the sender's prepared slots from a view-change message; None if unknown."""
    justification: Callable[[Any], tuple[tuple[Message, ...], tuple[Vote, ...]]] | None = None
    """Extracts a proposal's view-change messages and the votes that prepared its batch. If set,
    a check requires these votes to be from the highest prepared view in those messages."""
    opens: Opens | None = None
    """Builds a new-view message from view-change messages; used by Byzantine behaviours."""
    others: tuple[type[Message], ...] = (FetchViewChange,)
    """Any further protocol-specific message types."""

    certificate: type[Certificate] = CommitCertificate
    """The proof of a decision: ``certificates.commit_certificate_is_valid`` verifies it."""
    log_record: Any = LogRecord
    """The type of the vote log's records: a tagged union of msgspec structs."""
    backs: Callable[[Any], Place | None] | None = None
    """Maps a vote log record to the last-phase vote that it lets the replica cast, or to None. If
    this is set, a booting replica drops its stored blocks from the first one whose certificate
    contains a vote of its own that its vote log lacks."""

    leader: LeaderRule = rotating
    """Maps (committee, view, the last block's ``Batch.proposer`` or "") to the leader, which is one
    of ``committee.leaders``. Checks, attacks and outputs follow it. It must not read the members'
    keys, which outputs don't have."""
    follows_leader: bool = False
    """Whether a variant of PBFT or QBFT lets ``leader`` decide who leads: its replicas, clients,
    certificates and proofs then follow that function. Without this, the variant's own code must
    implement the order. Under PBFT, the function must not depend on the last proposer."""
    contacts: Contacts = contact_primary
    """Maps (committee, last known view) to the recipients of a client's new request."""
    rounds: bool = False
    """Whether views are rounds: they count from 0 again after each block."""
    conduct: Callable[[Parameters], Conduct] = configured_conduct
    """Maps the settings to a ``consensus.conduct.Conduct``: whether validators relay, resend and
    remember votes, how their time-outs grow, and when a block is due."""

    milestones: Mapping[str, str] = {}
    """Protocol-specific milestones beyond ``SHARED_MILESTONES``, each with its meaning."""
    tuning: type[msgspec.Struct] | None = None
    """Protocol-specific settings: fields with defaults and docstrings, passed as
    ``Environment.tuning``. A field ending in ``_us`` is a duration, in ``_ppm`` a probability."""
    evidence: Mapping[str, Judge] = {}
    """The verifier of each provable kind of misbehaviour, such as ``evidence.conflict``."""
    forensics: Forensics | None = None
    """Hooks that identify the validators that caused a fork; None disables forensics."""
    forwards_to_leader: bool = False
    """Whether one leader stays until it fails, and validators forward requests only to it. Uptime
    then counts a client as served if its requests can reach that leader."""
    leaves_on_request: bool = False
    """Whether a replica starts a view change on the event ``LeaveView``. The behaviours ``veto``,
    ``spend-twice`` and ``fake-payment`` need this."""
    specified: bool = False
    """Whether the protocol has PBFT's messages and rules, so that checks can judge each step, and
    sweeps and the test kit run the check ``specification``. A subclass doesn't inherit it unless it
    repeats ``DECLARATION``. Some bugs, such as counting a signer twice, may be found only by these
    checks. Without them, agreement and the other general properties are still checked, and the
    command line lists the missing checks."""
    waives: tuple[int, ...] = ()
    """The numbers of the rules in ``consensus/pbft/README.md`` that a variant leaves on purpose.
    The check ``specification`` skips these rules; all other rules and checks still apply."""
    qbft_rules: bool = False
    """Whether the protocol has QBFT's messages and rules, so that checks can judge each step."""
    buffered: int = 0
    """The limit on early messages buffered per sender; 0 means six times ``consensus.window``."""
    fault_model: Tolerance = "byzantine"
    """The faults that the protocol tolerates. Under ``crash``, a quorum is a majority in all
    commands, checks and figures, and a client accepts the first reply. A scenario with a Byzantine
    validator, or a disk that loses synced data, is refused unless it allows a violation. Sweeps
    draw no such faults, corrupted messages, client attacks or membership changes."""
    resilience: str = ""
    """The validators that f faults need, such as ``5f+1``. Progress is then expected only while
    n - f validators work. Certificates and claims need more than (n + f) / 2 votes, or a majority
    under ``crash``. Sweeps draw no membership changes."""
    membership: bool | None = None
    """Whether sweeps draw membership changes and observers. By default, sweeps draw them if the
    replica, or a replica object inside it, has the method ``states_since``. That method gives a
    lagging node proof of the changes of the validator set."""
    follows_settings: bool = False
    """Whether the replicas adopt each epoch's ``committee.settings``, so that the verb
    ``configure`` may change them. Subclasses of PBFT and QBFT do so anyway."""
    links: Literal["datagram", "ordered"] = "datagram"
    """The network that the protocol needs: single messages in any order, or connections that keep
    the order and report resets as ``events.LinkChanged``. On ``ordered`` links, sweeps draw no
    reordering, duplication or ``mangle``."""
    has_disk: bool = True
    """Whether a validator can recover from a crash. If not, sweeps leave crashed ones down."""
    opaque: bool = False
    """Whether checks judge only decisions, not messages, certificates, checkpoints or timers.
    Observers and membership changes are then refused. Sweeps draw no ``mangle``, and the strategy
    ``byzzfuzz`` needs the Byzantine fault model. A Byzantine validator's behaviour can be
    ``twins``, ``silent``, ``withhold``, ``delay-proposals``, ``stall-view``, ``false-reply``, a
    user's attack or, in an external protocol, ``alter-messages``."""
    progress_us: int = 0
    """The time in which an opaque protocol must decide a request while a quorum works normally,
    even on a slow network. With randomised elections, allow for many failed rounds. If it is 0, it
    is derived from the scenario's time-outs."""
    words: Mapping[str, str] = {}
    """Replacements for PBFT's terms in reports: ``{"view": "round", "commit": "seal"}``. Message
    types named in faults are translated too."""
    family: str = ""
    """The built-in protocol whose messages and checkpoints this one has, such as "pbft". A subclass
    inherits it, and with it the faults ``outsider`` and ``diverge``, unless it declares other types
    of proposals or votes."""

    def __post_init__(self) -> None:
        FaultBound.parse(self.fault_model, self.resilience)

    @cached_property
    def fault_bound(self) -> FaultBound:
        """The faults that the protocol tolerates: its fault model with its resilience."""
        return FaultBound.parse(self.fault_model, self.resilience)

    def leader_of(self, committee: Committee, view: View, last: NodeId = "") -> NodeId:
        """The leader of ``view``; ``last`` is the proposer of the previous block, if known.
        All code outside the protocols asks here, and never computes a leader itself."""
        if self.follows_leader:
            return committee.leader_by(self.leader, view, last)
        return self.leader(committee, view, last)

    def turn_of(self, committee: Committee, view: View) -> NodeId:
        """The leader of ``view``, for a caller that doesn't know the previous block's proposer. The
        leader of an opaque protocol can't be computed, so its validators are assumed to rotate."""
        return committee.primary(view) if self.opaque else self.leader_of(committee, view)

    def as_followed(self, committee: Committee) -> Committee:
        """Return ``committee`` with the leader rule that replicas, clients and verifiers of proofs
        use: ``leader`` if ``follows_leader`` is set, and else the built-in one."""
        return committee.led_by(self.leader) if self.follows_leader else committee

    def evidence_rules(
        self,
        chain: bytes,
        committee: Committee,
        before: Committee | None,
        window: Sequence,
        verifier: Verifier,
    ) -> Rules:
        """The rules by which a third party judges a proof of misbehaviour in ``committee``'s epoch.
        ``before`` is the previous epoch's committee, if any."""
        followed = self.as_followed(committee)
        return public_rules(chain, followed, before, window, verifier, self.evidence)

    @property
    def shows_votes(self) -> bool:
        """Whether the checks can read the protocol's votes: the opposite of ``opaque``."""
        return not self.opaque

    @property
    def speaks_pbft_or_qbft(self) -> bool:
        """Whether the simulator can forge the protocol's messages, and judge its checkpoints."""
        return self.family in ("pbft", "qbft") and not self.opaque

    @property
    def is_hosted(self) -> bool:
        """Whether the protocol is a user's ``chainsim.Node`` or an external program; a subclass
        returns True. Such a protocol chooses its own time-outs, and need not have leaders."""
        return False

    @property
    def elects(self) -> bool:
        """Whether the protocol may report ``LEADER_ELECTED``."""
        return self.opaque or self.fault_model == "crash" or LEADER_ELECTED in self.milestones

    @property
    def messages(self) -> tuple[type[Message], ...]:
        """The protocol-specific message types, in the order in which they are sent."""
        return (self.proposal, *self.votes, *self.changes, *self.others)

    @property
    def course(self) -> tuple[str, ...]:
        """Message type names in normal operation: request, proposal, votes, reply, checkpoint."""
        return (Request.TYPE, *self.agreement, Reply.TYPE, Checkpoint.TYPE)

    @cached_property
    def agreement(self) -> tuple[str, ...]:
        """Names of the proposal and vote message types."""
        return (self.proposal.TYPE, *(vote.TYPE for vote in self.votes))

    @property
    def needed(self) -> tuple[str, ...]:
        """Names of the message types without which no block is decided, the proposal first."""
        return self.agreement

    @cached_property
    def moves(self) -> tuple[str, ...]:
        """Names of the view-change message types."""
        return tuple(kind.TYPE for kind in self.changes)

    def say(self, text: str) -> str:
        """Translate PBFT's terms in ``text`` to this protocol's, and drop PBFT rule numbers."""
        return _translate_terms(text, tuple(self.words.items())) if self.words else text

    @cached_property
    def types(self) -> Mapping[str, type[Message]]:
        """All message types that the protocol's replicas and clients send, by name."""
        known = (kind for kind in MESSAGE_TYPES if kind in SHARED or kind in self.messages)
        return {kind.TYPE: kind for kind in (*known, *self.messages)}

    def own_type(self, name: str) -> str:
        """Translate a message type name, which may be PBFT's, to this protocol's."""
        return name if name in self.types else self.words.get(name, name)

    def check_types(self, names: Iterable[str]) -> None:
        """Raise ``ValueError`` for an unknown message type name. ``packet:KIND`` is a packet."""
        for name in names:
            if ("packet" if name.startswith("packet:") else name) not in self.types:
                known = ", ".join(self.types)
                raise ValueError(f'no message has the type "{name}"; one of {known}')

    @cached_property
    def message(self) -> Any:
        """The union type of all messages that the protocol's replicas and clients send."""
        return message_union(self.messages, self.certificate)

    @cached_property
    def decoder(self) -> msgspec.msgpack.Decoder[Any]:
        """The decoder of the protocol's messages. Raises ``TypeError`` if two types share a tag."""
        return msgspec.msgpack.Decoder(self.message)


_RULES = re.compile(r" \(PBFT rules? [^()]*\)")
"""Matches a parenthesised reference to PBFT rules."""


@lru_cache(1024)
def _translate_terms(text: str, words: tuple[tuple[str, str], ...]) -> str:
    terms, text = dict(words), _RULES.sub("", text)

    def translated(match: re.Match[str]) -> str:
        word = terms[match[1].lower()]
        if match[1].isupper():
            return word.upper() + match[2]
        return (word.capitalize() if match[1][0].isupper() else word) + match[2]

    known = "|".join(sorted(map(re.escape, terms), key=len, reverse=True))
    return re.sub(rf"(?<![\w-])({known})(s?)(?![\w-])", translated, text, flags=re.IGNORECASE)


SHARED_MILESTONES: Mapping[str, str] = {
    "pre-prepare-accepted": "it accepted a proposal",
    "prepared": "a quorum accepted the same proposal: no other can be decided in that view",
    "committed": "a batch is decided",
    "checkpoint-stable": "a quorum signed the same state",
    "view-change-started": "it gave up on its view",
    "new-view-entered": "it takes part in a view",
    "epoch-entered": "a new epoch has begun",
    "halted": "it stopped for good",
}
"""Milestones with one name and meaning in all protocols; a protocol may emit a subset."""
