"""The state of an executable PBFT specification, against which each run's validators are checked.

A *step* is something that a validator did, such as receiving a message or entering a view.
``steps.py`` adds each step of an honest validator to ``Facts``, and the rules in ``votes.py``,
``views.py`` and ``chain.py`` read them. A statement (a vote or proposal) is *justified* if its
honest signer's steps so far entitle it to sign that. An *epoch* is a period with one validator set.

Rule numbers refer to consensus/pbft/README.md, and single letters (P, C, V, O, K, L) to Castro and
Liskov's paper. Even the quorum arithmetic is written again here, so that it shares no bug with
``consensus/``.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from typing import Final, NamedTuple

import msgspec

Statement = tuple[str, int, int, int, bytes]
"""The content of a vote or proposal: (kind, epoch, view, sequence, digest)."""

Vote = tuple[str, Statement, bytes]
"""(signer, statement, signature)."""

Signed = Callable[[str, Statement, bytes], bool]
"""Verifies a (signer, statement, signature) triple."""

PROPOSAL: Final = "pre-prepare"
PREPARE: Final = "prepare"
COMMIT: Final = "commit"
CHECKPOINT: Final = "checkpoint"
VIEW_CHANGE: Final = "view-change"
NEW_VIEW: Final = "new-view"


def quorum(n: int) -> int:
    """The quorum of ``n`` validators: ceil((n + f + 1) / 2), f = floor((n - 1) / 3) (rule 1)."""
    f = (n - 1) // 3
    return -(-(n + f + 1) // 2)


def weak_quorum(n: int) -> int:
    """The smallest number of validators that must include an honest one: f + 1 (rule 1)."""
    return (n - 1) // 3 + 1


class Certificate(NamedTuple):
    """A prepared certificate in a VIEW-CHANGE's set P: a proposal and its PREPAREs (rule 13)."""

    view: int
    sequence: int
    digest: bytes
    proposer: str
    votes: tuple[tuple[str, Statement], ...]


class ViewChange(NamedTuple):
    """The content of a VIEW-CHANGE; ``name`` is the digest by which a NEW-VIEW refers to it."""

    sender: str
    name: bytes
    epoch: int
    view: int
    stable: int
    proof: tuple[tuple[str, int, bytes], ...]
    """The checkpoint proof C: (signer, sequence, digest)."""
    prepared: tuple[Certificate, ...]


class NewView(NamedTuple):
    """The content of a NEW-VIEW."""

    sender: str
    name: bytes
    epoch: int
    view: int
    named: tuple[tuple[str, bytes], ...]
    """The referenced VIEW-CHANGEs V: (sender, digest)."""
    proposals: tuple[tuple[str, int, int, bytes], ...]
    """The re-proposals O: (proposer, view, sequence, digest)."""


class Duty(NamedTuple):
    """Something that a validator must do in answer to ``peer``. ``scope`` is the view or height
    that the peer asked about."""

    action: str
    peer: str
    scope: tuple[int, ...]


class Moment(msgspec.Struct, frozen=True):
    """A validator's local time, and its counts of started and durable disk writes."""

    clock_us: int
    written: int = 0
    durable: int = 0


OwnOrder = Callable[[int, int], str]
"""Maps (epoch, view) to the primary, for a user's protocol that doesn't rotate as PBFT
does."""


class Era:
    """One epoch: its members in proposer order, and the sequence numbers that it decides."""

    __slots__ = (
        "epoch",
        "first",
        "leaders",
        "members",
        "names",
        "own_order",
        "quorum",
        "weak_quorum",
    )

    def __init__(
        self,
        epoch: int,
        first: int,
        members: tuple[str, ...],
        listed: tuple[str, ...] = (),
        own_order: OwnOrder | None = None,
        first_leader: str | None = None,
    ) -> None:
        """``first`` is the epoch's first sequence number. ``listed`` names the validators that may
        lead, and is empty if all may. Their turns begin with ``first_leader``, if it is given."""
        self.epoch: Final = epoch
        self.first: Final = first
        self.members: Final = members
        self.names: Final = frozenset(members)
        self.own_order: Final = own_order
        turns = tuple(name for name in listed if name in members) or members
        start = turns.index(first_leader) if first_leader in turns else 0
        self.leaders: Final = turns[start:] + turns[:start]
        self.quorum: Final = quorum(len(members))
        self.weak_quorum: Final = weak_quorum(len(members))

    def primary(self, view: int) -> str:
        """The primary of ``view``: the members that may lead take turns."""
        if self.own_order is not None:
            return self.own_order(self.epoch, view)
        return self.leaders[view % len(self.leaders)]


class Validator:
    """The history of one honest validator: its steps, and its sent and received messages.

    A crash may lose local state, so ``place``, ``executed`` and ``stable`` are None after a restart
    until a step reveals them.
    """

    def __init__(self, name: str) -> None:
        self.name: Final = name
        self.place: tuple[int, int, bool] | None = (0, 0, True)
        """The validator's (epoch, view, whether that view is active)."""
        self.entered: set[tuple[int, int]] = {(0, 0)}
        """Every (epoch, view) that the validator has entered."""
        self.left: tuple[int, int] = (0, 0)
        """The highest (epoch, view) for which the validator has sent a VIEW-CHANGE."""
        self.stable: int | None = 0
        self.max_stable = 0
        self.executed: int | None = 0
        self.max_executed = 0
        self.accepted: dict[tuple[int, int, int], bytes] = {}
        """The digest that the validator accepted at each (epoch, view, sequence)."""
        self.signed_digests: dict[tuple[str, int, int, int], bytes] = {}
        """(kind, epoch, view, sequence) -> the digest that the validator signed. It must never sign
        another (rule 24)."""
        self.committed_out: dict[int, tuple[int, int, bytes]] = {}
        """Sequence -> (epoch, view, digest) of the highest-view COMMIT that the validator sent."""
        self.heard: defaultdict[Statement, set[str]] = defaultdict(set)
        """Received statement -> its signers, without forgeries."""
        self.flawed: dict[Statement, str] = {}
        """Received proposal -> the rule that accepting it breaks, unless it is also ``heard``."""
        self.view_changes: dict[tuple[str, bytes], ViewChange] = {}
        self.early: list[ViewChange] = []
        """VIEW-CHANGEs that arrived before any honest validator had reached their epoch."""
        self.wanted: dict[int, dict[str, int]] = {}
        """Epoch -> peer -> the highest view of a valid VIEW-CHANGE received from that peer."""
        self.new_views: dict[tuple[int, int], dict[bytes, NewView]] = {}
        self.timer = False
        """Whether a request or new-view timer has expired since the validator last left a view."""
        self.self_executed: set[int] = set()
        """Sequences executed locally, for which the validator's own CHECKPOINT counts."""
        self.booted = False
        self.stopped = False
        """Whether the validator is down, halted or fetching a state, and so has no duties."""
        self.owes: dict[Duty, tuple[int, Moment]] = {}
        """Unfulfilled duties, each with how often and when the peer last asked again."""
        self.resuming = False
        """Whether the validator has restarted and sent only votes since. It may then re-enter the
        view whose NEW-VIEW is on its disk (rule 23)."""
        self.prescribed: dict[tuple[int, int], list[dict[int, frozenset[bytes]]]] = {}
        """(epoch, view) -> for each valid NEW-VIEW received, the digests that may be proposed again
        at each sequence number (rule 14)."""

    def restarted(self) -> None:
        """Record a process start; from the second start on, volatile state becomes unknown."""
        if not self.booted:
            self.booted = True
            return
        self.place = self.stable = self.executed = None
        if not self.max_executed:
            self.executed = 0  # any blocks on its disk will first be executed again
        self.owes.clear()
        self.accepted.clear()
        self.timer = False
        self.resuming = True


class Facts:
    """The validator histories, epochs and blocks of a run, against which PBFT rules are checked."""

    def __init__(
        self,
        members: Iterable[str],
        honest: Collection[str],
        interval: int,
        window: int,
        null: bytes,
        signed: Signed = lambda signer, statement, signature: True,
        status_us: int = 0,
        listed_leaders: tuple[str, ...] = (),
        own_order: OwnOrder | None = None,
        waived: Iterable[int] = (),
    ) -> None:
        """``interval`` is the checkpoint interval K, ``window`` the log window L, ``null`` the null
        batch's digest, ``status_us`` the status interval; ``signed`` verifies Byzantine votes."""
        self.interval: Final = interval
        self.window: Final = window
        self.null: Final = null
        self.signed: Final = signed
        self.status_us: Final = status_us
        self.waived: Final = frozenset(waived)
        """The numbers of the rules that a user's variant of PBFT leaves on purpose."""
        self.validators: Final = {name: Validator(name) for name in honest}
        self.justified: Final[dict[str, set[Statement]]] = {name: set() for name in self.validators}
        """Honest signer -> the statements that its steps so far justify."""
        self.listed_leaders: Final = listed_leaders
        self.own_order: Final = own_order
        self.eras: Final = [Era(0, 1, tuple(members), listed_leaders, own_order)]
        self._honest: Final = honest
        self.scheduled: int | None = None
        """The current epoch's last sequence B, once a reconfiguration is ordered (rule 27)."""
        self.results: Final[dict[tuple[bytes, bytes], tuple[bytes, bytes, bytes]]] = {}
        """(parent hash, batch digest) -> (header hash, state root, reply root)."""
        self.states: Final[dict[bytes, tuple[bytes, bytes]]] = {}
        """Header hash -> (state root, reply root)."""
        self.checkpoints: Final[dict[int, bytes]] = {}
        """Sequence -> the digest that honest validators sign there."""
        self.effective: Final[dict[tuple[str, int], tuple[int, int]]] = {}
        """(client, number) -> (sequence, index) where the request took effect."""
        self.sent: Final[defaultdict[tuple[str, Statement], set[bytes]]] = defaultdict(set)
        """(honest signer, COMMIT) -> the signatures with which the COMMIT was sent."""
        self.validated: Final[set[bytes]] = set()
        """Digests of VIEW-CHANGEs already found valid."""
        self.submitted: Final[set[bytes]] = set()
        self.replies: Final[defaultdict[tuple[str, int, bytes], set[str]]] = defaultdict(set)
        """(client node, request number, result) -> the validators that replied with that result."""

    @property
    def beyond_f(self) -> bool:
        """Whether more than f validators are Byzantine, so that chains may fork (rule 34)."""
        return any(len(era.names.difference(self._honest)) >= era.weak_quorum for era in self.eras)

    def add(self, name: str) -> Validator:
        """Begin to follow an honest node that joins during the run."""
        self.justified[name] = set()
        return self.validators.setdefault(name, Validator(name))

    def drop(self, name: str) -> None:
        """Stop following a validator that turns Byzantine; any statement of it is then possible."""
        self.validators.pop(name, None)
        self.justified.pop(name, None)

    def era_at(self, sequence: int) -> Era:
        """The epoch whose members decide ``sequence`` (rule 27)."""
        last = self.eras[-1]
        if sequence >= last.first:
            return last
        for era in reversed(self.eras):
            if sequence >= era.first:
                return era
        return self.eras[0]

    def era(self, epoch: int) -> Era | None:
        """The epoch with this number, or None if no honest validator has reached it."""
        return self.eras[epoch] if 0 <= epoch < len(self.eras) else None

    def real(self, signer: str, statement: Statement) -> bool:
        """Whether ``signer`` can have signed ``statement``: always if it is Byzantine, otherwise
        only if its steps justify the statement (rule 2)."""
        justified = self.justified.get(signer)
        return justified is None or statement in justified

    def certifiers(
        self, node: Validator, votes: Iterable[Vote], statement: Statement, era: Era
    ) -> set[str]:
        """The members with a genuine vote for ``statement`` in ``votes``. A Byzantine vote must
        verify; an honest one must have been sent, unless it is the vote of ``node`` itself."""
        certifiers = set()
        for signer, voted, signature in votes:
            if voted != statement or signer not in era.names:
                continue
            justified = self.justified.get(signer)
            if justified is None:
                real = self.signed(signer, statement, signature)
            else:
                real = statement in justified and (
                    signer == node.name or signature in self.sent.get((signer, statement), ())
                )
            if real:
                certifiers.add(signer)
        return certifiers

    def backers(self, validator: Validator, statement: Statement) -> set[str]:
        """The members whose vote for ``statement`` is known to ``validator``, itself included."""
        era = self.era(statement[1])
        if era is None:
            return set()
        name = validator.name
        backers = validator.heard.get(statement, set()) & era.names
        if name in era.names and statement in self.justified[name]:
            backers.add(name)
        return backers
