"""``Node``, the base class with which users write their own consensus protocol in Python.

chainsim calls a node's ``on_`` handlers, and the node answers with actions such as ``send`` and
``decide``. docs/guides/own-protocol.md is a tutorial. The docstrings below use these terms:

- A *sweep* is a search for failures, which runs the protocol under many random faults.
- A *full run* includes the ledger and clients; sweeps also run the protocol alone.
- The *attacker* controls Byzantine validators. It runs their nodes, and forges their messages. It
  may also run a *twin*: a second node with the same id.
- The *timeline* is a run's list of events and actions, for people to read.
"""

from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from random import Random  # noqa: TID251 (seeded by the run)
from typing import Any, ClassVar, Literal

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.forging import Mutable
from chainsim.users_protocols.external.imported_files import note_imports
from chainsim.users_protocols.external.node_class import Declared
from chainsim.users_protocols.external.port import Port
from consensus.claims import Rule, Scope
from consensus.types import max_faulty, quorum_size


class Node:
    """One validator of a consensus protocol. A subclass overrides the ``on_`` handlers, and sets
    ``fault_model = "crash"``, or else ``fault_model = "byzantine"`` and ``signers``.

    The nodes agree on the order of *tokens*, strings that stand for batches of client requests.
    chainsim supplies the network, clocks, disks, clients and ledger.

    Each start of a validator creates a new object, so a crash loses all that wasn't passed to
    ``store``. An ``__init__`` takes no arguments, and may use every member of this class. Handlers
    must be deterministic: keep all state in ``self``, use ``now_us`` and ``random``, and sort a
    set before you iterate over it, or fix ``PYTHONHASHSEED``. chainsim repeats runs to check this.

    Messages and records are copied, and keep their types. They may consist of dataclasses, named
    tuples, enums, tuples, lists, sets, dicts, strings, bytes, numbers and None. Each may take
    8 MiB as JSON, in which bytes count twice. One call of a handler may send and store 256 MiB.
    """

    fault_model: ClassVar[Literal["crash", "byzantine"]]
    """Required. With ``"byzantine"``, sweeps also draw Byzantine validators."""
    signers: ClassVar[Sequence[str | int]]
    """The names of the message fields that hold the ids of signers, such as ``("voter",)``.
    A Byzantine protocol must declare them, as ``()`` if it never forwards a vote.

    Such a field stands for a signature of the object that has it, so that object must contain
    exactly what was signed. The field holds one id, a collection of ids, or a dict by id. An
    attacker builds false certificates from real votes, but never invents another node's vote."""
    resilience: ClassVar[str] = ""
    """The number of validators that f faults need, such as ``"5f+1"``; a quorum is then n - f.
    By default, crashes need 2f+1 validators and Byzantine faults 3f+1."""
    links: ClassVar[Literal["datagram", "ordered"]] = "datagram"
    """Datagrams may be lost, repeated and reordered. Ordered links behave like TCP."""
    ranges: ClassVar[Mapping[str, tuple[int, int]]] = {}
    """The minimum and maximum of integer fields, by name. An attacker tries both, and stays
    between them."""
    has_disk: ClassVar[bool] = True
    """False declares that nodes keep all state in memory. Sweeps then leave crashed nodes down."""
    mempool: ClassVar[bool] = False
    """Whether nodes keep each token until it is decided. Overdue requests are then submitted
    again as the same token, and not as a new one."""
    skip_idle: ClassVar[bool] = False
    """Whether runs of over an hour may skip the time in which nothing is submitted, stored or
    decided. That is safe if idle nodes only repeat messages and restart timers, and neither count
    these nor read ``now_us``. A skip begins after four idle time-outs, and postpones the timers
    that were set in that period; others expire on time. A subclass with its own ``on_timer`` or
    ``on_message`` must declare it again."""
    progress_us: ClassVar[int] = 0
    """The longest time to decide a request once a quorum is connected. By default it is derived
    from the scenario's time-outs."""

    DECLARATION = Declared()
    """The attributes above, in the form in which the rest of chainsim reads them."""

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        note_imports()  # so that a sweep can warn if a file is edited after its import

    # Handlers

    def on_boot(self, records: list[Any]) -> None:
        """Start, or restart after a crash, with the stored ``records``, oldest first."""

    def on_submit(self, token: str) -> None:
        """Propose, forward or drop a token. Requests that stay undecided are submitted again."""

    def on_message(self, sender: str, message: Any) -> None:
        """Handle a message. It really comes from ``sender``, who may be Byzantine."""
        raise NotImplementedError("a message arrived; define on_message(self, sender, message)")

    def on_timer(self, name: str) -> None:
        """Handle the expiry of a timer."""
        raise NotImplementedError(f"the timer {name} expired; define on_timer(self, name)")

    def on_link(self, peer: str, up: bool) -> None:
        """On ordered links, handle a connection that was established (``up``) or reset."""

    @classmethod
    def invariant(cls, nodes: Sequence[Any]) -> bool | None:
        """Assert a property of the running honest ``nodes``, which come in the order of ``peers``.

        It is called after every handler of an honest node. A failed assertion, or the result
        False, fails the check ``invariant``; any other exception is an error, with exit code 70.
        Only read the nodes, and keep nothing between calls.

        A crashed node is absent until its new object has booted. A validator that is Byzantine at
        any time is always absent, and so is its twin.
        """
        return None

    # Facts about the node. A subclass may use the names of the cached properties for its own
    # attributes, since chainsim never reads them.

    @cached_property
    def id(self) -> str:
        """The name of this validator."""
        return self._chainsim.boot.id

    @cached_property
    def peers(self) -> tuple[str, ...]:
        """All validators, this one included, in the same order at every node."""
        return self._chainsim.boot.peers

    @cached_property
    def others(self) -> tuple[str, ...]:
        """The ``peers`` without this validator."""
        boot = self._chainsim.boot
        return tuple(peer for peer in boot.peers if peer != boot.id)

    @cached_property
    def max_faulty(self) -> int:
        """The number f of faulty ``peers`` that the protocol must tolerate."""
        return max_faulty(len(self._chainsim.boot.peers), self._chainsim.fault_bound)

    @cached_property
    def quorum(self) -> int:
        """The number of votes in a quorum: a majority for crashes, more than
        (n + f) / 2 for Byzantine faults, or n - f with a declared ``resilience``."""
        return quorum_size(len(self._chainsim.boot.peers), self._chainsim.fault_bound)

    @cached_property
    def timeout_us(self) -> int:
        """A suitable first time-out: the scenario's ``consensus.view_change_timeout``. Let later
        ones grow, since faults can lengthen round trips."""
        return self._chainsim.boot.timeout_us

    @cached_property
    def random(self) -> Random:
        """This node's own ``random.Random``, seeded by the run."""
        return Random(self._chainsim.boot.seed)

    @property
    def now_us(self) -> int:
        """This node's clock in microseconds. Faults can make it drift or jump, backwards too."""
        return self._chainsim.now_us

    @property
    def last_decided(self) -> int:
        """The highest decided index, or 0. At boot it is the end of the node's ledger, which may
        lack the last decisions before a crash."""
        return self._chainsim.decided

    # Actions. They happen in order once the handler returns, and a crash may come between any two.

    def send(
        self,
        to: str | Iterable[str],
        message: object,
        *,
        wait: bool = True,
        mutable: Mutable | None = None,
        term: int | None = None,
        index: int | None = None,
        tokens: Iterable[str] = (),
    ) -> None:
        """Send a message to one validator or to several, such as ``peers`` or ``others``.

        The message's *kind*, which faults select as ``packet:KIND``, is the name of its class.
        That of plain data is its ``"kind"`` or ``"type"``, or its first item.

        A Byzantine sender forges the fields of a dataclass, nested ones too, except ``signers``,
        ``kind`` and ``type``. A field only gets a type, and a tuple a length, that the protocol
        itself has sent there, but a number may become huge or negative. Lists, sets and
        certificates may shrink. Compute a block's id from its contents, in a property or
        ``__post_init__``, because a field could be forged.

        :param wait: Whether the message waits until all earlier ``store`` calls are durable.
        :param mutable: The only fields to forge: a list of keys, or a dict from names to paths,
            as in ``{"round": ["block", 0]}``. A Byzantine protocol must give it for plain data.
        :param term: The round, at which faults can aim. It defaults to a field named ``round``,
            ``view``, ``term`` or ``ballot``.
        :param index: The log position. It defaults to a field named ``height``, ``index``,
            ``slot`` or ``sequence``.
        :param tokens: The tokens whose requests count towards the message's simulated size.
        """
        port = self._chainsim
        port.send(to, port.prepared(message, mutable, term, index, tuple(tokens)), wait=wait)

    def store(self, record: object, *, replace: bool = False) -> None:
        """Append a record to the disk, or atomically ``replace`` all records with it.

        A crash during the write may lose the record. Later messages, claims and decisions
        therefore wait until it is durable.
        """
        self._chainsim.store(record, replace=replace)

    def set_timer(self, name: str, after_us: float) -> None:
        """Call ``on_timer(name)`` once, after a delay. This replaces a timer of the same name."""
        self._chainsim.emit(wire.SetTimer(name, round(after_us)))

    def cancel_timer(self, name: str) -> None:
        """Stop a timer, if it runs."""
        self._chainsim.emit(wire.Cancel(name))

    def decide(
        self, index: int, token: str | None, *, block: object = None, parent: object = None
    ) -> None:
        """Make ``token`` final at a log position; None decides an empty block.

        Indexes count from 1 without gaps, so the next is ``last_decided + 1``. A decision may be
        repeated. ``block`` is your own id of the block, of any type that a message can hold; the
        nodes must agree on it too. ``parent`` is the id of the block that it builds on, which must
        be the block at the index before. Stop deciding empty blocks while idle, so that a run can
        end.
        """
        self._chainsim.decide(index, token, block, parent)

    def adopt_snapshot(self, index: int) -> None:
        """Skip to ``index``. chainsim copies the decisions from the nodes that made them."""
        self._chainsim.adopt_snapshot(index)

    def claim(
        self,
        key: str,
        value: object,
        rule: Rule = "same",
        *,
        scope: Scope = "node",
        by: Iterable[str] | None = None,
        wait: bool = True,
    ) -> None:
        """State an invariant, such as "my vote in round 4 is always this block".

        The check ``claims`` compares ``value`` with the key's earlier values, across crashes.
        Claim a vote after you store it and before you send it, and again at boot.

        :param rule: ``same`` forbids another value, and ``grows`` a smaller one. ``backed``
            requires that a quorum has claimed the value. docs/reference/checks-and-claims.md has
            the others.
        :param scope: Whether each node has its own keys, or the cluster shares them.
        :param by: The signers of the certificate, for ``backed`` and ``covers``.
        :param wait: As for ``send``; give a claim and its message the same value.
        """
        self._chainsim.claim(key, value, rule, scope, by, wait=wait)

    def set_leader(self, term: int, leader: str | None) -> None:
        """Report the leader of a term, or None if it is unknown. No term may have two leaders,
        even at different heights. Without this call, findings about stalls and forks mention no
        leaders or elections.

        A node that never calls this gets a token for every request. After a call, it gets tokens
        only while it leads, or for overdue requests. Sweeps aim faults at leaders.

        In full runs, an attacker invents tokens only while it is named as the leader.
        """
        self._chainsim.set_leader(wire.Leader(term, leader))

    def note(self, text: object) -> None:
        """Write up to 1,000 characters into the timeline, without affecting the run."""
        self._chainsim.emit(wire.Note(str(text)[: wire.MAX_NOTE]))

    @cached_property
    def _chainsim(self) -> Port:
        """The node's link to its run, which the host sets before it calls ``__init__``."""
        name = type(self).__name__
        raise RuntimeError(
            f"this {name} belongs to no run. Let chainsim create the nodes, as in "
            f"chainsim.testing.cluster(protocol={name})"
        )
