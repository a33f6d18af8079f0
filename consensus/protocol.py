"""The interface between a consensus protocol and its validator, and the table of protocols."""

from __future__ import annotations

import operator
import sys
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Set
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache
from importlib import import_module
from types import ModuleType
from typing import Any, Final, Protocol, cast

import msgspec

from consensus.accountability.rejections import Rejection, ignore
from consensus.checkpoint_state import CheckpointState
from consensus.crypto import Signer, Verifier
from consensus.declaration import Declaration
from consensus.declaring.external import DiskRecord, command_of, declaration_in
from consensus.effects import Effect
from consensus.errors import ConfigurationError
from consensus.events import Event
from consensus.idle import Idle, Skip
from consensus.messages import CertifiedState, Message, Request
from consensus.parameters import CLOCK_DRIFT_US, Parameters, QbftOptions
from consensus.types import Committee, LeaderRule, NodeId, Sequence, View

__all__ = [
    "CLOCK_DRIFT_US",
    "DEFAULT",
    "PROTOCOLS",
    "ConsensusProtocol",
    "Environment",
    "FullProtocol",
    "Parameters",
    "QbftOptions",
    "RequestPool",
    "Shipped",
    "StateStore",
    "completed",
    "declaration_of",
    "find_protocol",
    "guard_imports",
    "is_external",
    "is_withheld",
    "known",
    "log_record_of",
    "without_users_code",
]


class RequestPool(Protocol):
    """Requests that wait to be ordered; owned by the validator and used by its protocol.

    ``add`` refuses duplicates, stale numbers and what exceeds the caps. Fair among clients.
    """

    def add(self, request: Request) -> bool:
        """Add ``request`` to the pool; False if it is a duplicate, too old, or the pool is full."""
        ...

    def __contains__(self, request: Request) -> bool:
        """Whether the request is in the pool, even if it was already selected for a proposal."""
        ...

    def __len__(self) -> int:
        """Number of waiting requests not selected for a proposal."""
        ...

    def select(self, limit: int) -> tuple[Request, ...]:
        """Select up to ``limit`` unselected requests for a proposal, fairly among clients and
        within the limit on a block's bytes."""
        ...

    def fills_block(self, limit: int) -> bool:
        """Whether the unproposed requests fill a block: ``limit`` of them, or its byte limit."""
        ...

    def unproposed(self, limit: int) -> tuple[Request, ...]:
        """Return each client's oldest unselected request, and others up to ``limit`` in all."""
        ...

    def mark_selected(self, requests: tuple[Request, ...]) -> None:
        """Exclude ``requests`` from selection, because a proposal already contains them."""
        ...

    def release_selected(self) -> None:
        """Make all waiting requests available for proposals again, in a new view (rule 18)."""
        ...

    def remove(self, requests: tuple[Request, ...]) -> None:
        """Remove executed requests, and those that they supersede."""
        ...

    def drop_stale(self) -> None:
        """Drop the requests that the ledger can no longer execute (rule 22)."""
        ...

    def oldest(self) -> Mapping[NodeId, int]:
        """Each client's oldest waiting request number (rule 18)."""
        ...

    def newest(self) -> dict[NodeId, int]:
        """Each client's highest waiting request number (rule 20)."""
        ...


class TransferStatus(msgspec.Struct, frozen=True):
    """The progress of a running state transfer (rule 22)."""

    target: Sequence
    running_us: int
    """The time from the start of the transfer to the replica's last event."""
    restarts: int
    """The number of times that the transfer has changed its target."""
    pieces: int
    """The valid pieces that have arrived, for all targets."""


class StateStore(Protocol):
    """The validator's store of checkpoint states, which state transfer moves in pieces (rule 22).

    A piece is bytes under a path, which only the store understands; the empty path stands for
    the encoded ``CheckpointState``.
    """

    def piece(self, sequence: Sequence, path: str) -> bytes | None:
        """A piece of the state at checkpoint ``sequence``; None if it is unavailable."""
        ...

    def aim(self, state: CheckpointState) -> None:
        """Start assembling ``state``, reusing pieces of the local state and earlier attempts."""
        ...

    def missing(self) -> Iterable[str]:
        """Paths of the pieces that are known to be missing, in a fixed order; none once the
        state is complete."""
        ...

    def add(self, path: str, piece: bytes) -> bool:
        """Add a missing piece. Return False if it does not match the target; never raises."""
        ...

    def release(self) -> None:
        """Discard the partly fetched state, which is no longer needed."""
        ...


class Environment(msgspec.Struct, frozen=True, kw_only=True):
    """The dependencies and settings of a replica: its only input besides events."""

    id: NodeId
    chain: bytes
    """Genesis hash: the chain id in every message."""
    signer: Signer
    """The replica's key. It votes only while the committee lists the public key (rule 29)."""
    verifier: Verifier
    parameters: Parameters
    pool: RequestPool
    committee: Committee
    """The committee of epoch 0; later ones are learned from the chain."""
    store: StateStore | None = None
    """Checkpoint states for state transfer. If None, lagging replicas fetch blocks only."""
    next_signer: Signer | None = None
    """The key to rotate to, used once the committee lists it (rule 27)."""
    observers: Set[NodeId] = frozenset()
    """Nodes outside the committee that may ask what was decided (rule 29). ``in`` tells who may
    ask now. A copy also has the candidates for a seat that the scenario plans."""
    later_signers: tuple[Signer, ...] = ()
    """Keys added while ``next_signer`` was still pending. Any one rotation may be rejected."""
    directory: tuple[NodeId, ...] = ()
    """All nodes that keep the ledger, members or not; queried when the known committee is silent.
    An entry is an address and confers no trust (rule 29)."""
    tuning: Any = None
    """The protocol's own settings, of the type ``Declaration.tuning``."""
    execute_us: int = 0
    """The time that this machine takes to execute a transaction; 0 if unknown."""
    reject: Callable[[Rejection], None] = ignore
    """Tells the host that the message being handled is a forgery; used only for statistics."""
    is_candidate: Callable[[NodeId], bool] = frozenset[NodeId]().__contains__
    """Tells whether a node waits for a seat, and so may ask even if ``observers`` lacks it."""
    quick_handover: bool = True
    """False only to repeat a run of a release before 0.14.0, whose changes of the committee had
    none of the shortcuts that spare a time-out."""


class ConsensusProtocol(Protocol):
    """A sans-IO replica. ``handle`` never raises, whatever the network delivers (rule 32).

    The replica factory may describe the protocol in its attribute ``DECLARATION``, a
    ``declaration.Declaration``. Its attribute ``LOG_RECORD`` is the type of the persisted records
    (the *vote log*), if they are not those of ``consensus.records``.
    """

    def handle(self, event: Event) -> list[Effect]:
        """Answer one of ``consensus.events`` with a list of ``consensus.effects``, in the order in
        which they must happen."""
        ...

    @property
    def view(self) -> View:
        """The active view, or the pending one during a view change."""
        ...

    @property
    def active(self) -> bool:
        """False during a view change."""
        ...

    @property
    def executed(self) -> Sequence:
        """The last executed height."""
        ...

    @property
    def stable(self) -> Sequence:
        """The last stable checkpoint, or 0; PBFT's low watermark h."""
        ...

    @property
    def committee(self) -> Committee:
        """The current validators."""
        ...


class FullProtocol(ConsensusProtocol, Protocol):
    """The replica interface with all optional methods, for which ``completed`` adds defaults."""

    def count(self, message: Message, now_us: int) -> int:
        """Fast path for a vote that only needs counting, or a copy that has no effect. Return the
        number of signatures checked, or -1 if the message must go to ``handle``."""
        ...

    def states_since(self, epoch: int) -> tuple[CertifiedState, ...]:
        """The checkpoints that prove each committee after that of ``epoch`` (rule 29)."""
        ...

    @property
    def changing(self) -> bool:
        """Whether a change of the committee is ordered and not in force yet (rule 27)."""
        ...

    @property
    def fetching(self) -> bool:
        """Whether a state transfer is running, during which the replica never votes (rule 22)."""
        ...

    @property
    def transfer(self) -> TransferStatus | None:
        """The progress of the running state transfer, if any."""
        ...

    @property
    def request_timeout_us(self) -> int:
        """The current time a request may wait before a view change starts (rule 18)."""
        ...

    @property
    def halted(self) -> str:
        """The reason why this replica stopped voting permanently; empty while it runs."""
        ...

    def held(self) -> dict[str, int]:
        """Peak size of each buffer for early messages, by name (rule 32)."""
        ...

    def waits_for(self) -> str:
        """Describe what the replica needs to make progress; empty if unknown."""
        ...

    def inside(self, most: int) -> Iterable[tuple[str, str]]:
        """Describe the replica's internal state in about ``most`` (label, text) rows."""
        ...

    def idle(self, now_us: int) -> Idle | None:
        """Describe the replica's periodic activity if it is idle, else None
        (``consensus.idle``)."""
        ...

    def skip(self, skip: Skip) -> None:
        """Update an idle replica's time stamps after the simulator has skipped time."""
        ...


_DEFAULTS: Final[dict[str, Any]] = {
    "count": lambda _message, _now_us: -1,
    "states_since": lambda _epoch: (),
    "changing": False,
    "fetching": False,
    "transfer": None,
    "request_timeout_us": 0,
    "halted": "",
    "held": dict,
    "waits_for": str,
    "inside": lambda _most: (),
    "idle": lambda _now_us: None,
    "skip": lambda _skip: None,
}


class _WithDefaults:
    def __init__(self, replica: ConsensusProtocol) -> None:
        self._replica: Final = replica

    def __getattr__(self, name: str) -> Any:
        if name in _DEFAULTS and not hasattr(self._replica, name):
            return _DEFAULTS[name]
        return getattr(self._replica, name)


def completed(replica: ConsensusProtocol) -> FullProtocol:
    """Return ``replica``, wrapped with defaults if it lacks members of ``FullProtocol``."""
    full = all(hasattr(replica, name) for name in _DEFAULTS)
    return cast(FullProtocol, replica if full else _WithDefaults(replica))


class Shipped(msgspec.Struct, frozen=True):
    """A built-in protocol, whose replica factory is imported from ``path`` on first use."""

    path: str

    def __call__(self, environment: Environment) -> ConsensusProtocol:
        return _imported(self.path)(environment)


PROTOCOLS: Final[dict[str, Shipped]] = {
    "pbft": Shipped("consensus.pbft.replica:Replica"),
    "qbft": Shipped("consensus.qbft.replica:Replica"),
    "raft": Shipped("consensus.raft.replica:Replica"),
}
"""The built-in protocols, by their name in a scenario's ``consensus.protocol``."""

_DECLARATIONS: Final = {
    "pbft": "consensus.pbft.declaration:PBFT",
    "qbft": "consensus.qbft.declaration:QBFT",
}
"""The declarations that can be imported without their replicas."""

DEFAULT: Final = "pbft"
"""The default protocol; its messages also apply to protocols without a declaration."""


_WITHHOLDS: Final = ContextVar[Container[str] | None]("withholds", default=())
"""The names that must not be imported; None stands for all."""
_import_guard: Callable[..., Any] = operator.call


def guard_imports(guard: Callable[..., Any]) -> None:
    """Import users' modules by ``guard(function, name, kind)``. A guard needs signals and streams,
    which this package must not use."""
    global _import_guard  # noqa: PLW0603
    _import_guard = guard


@contextmanager
def without_users_code(only: Container[str] | None = None) -> Iterator[None]:
    """Treat every user's ``module:Name`` as one that can't be imported, in a block or decorated
    function. Readers of a stored run use this, because its folder may name any module.
    ``only`` limits it to some names."""
    token = _WITHHOLDS.set(only)
    try:
        yield
    finally:
        _WITHHOLDS.reset(token)


def is_withheld(name: str) -> bool:
    """Whether ``without_users_code`` keeps ``name`` from being imported."""
    names = _WITHHOLDS.get()
    return (names is None or name in names) and ":" in name and command_of(name) is None


def declaration_of(name: str) -> Declaration:
    """Return the ``Declaration`` of the protocol ``name``.

    Raises ``ConfigurationError`` if there is no such protocol.
    """
    if (stored := declaration_in(name)) is not None:
        return stored
    maker: Any = find_protocol(name)
    declared: Declaration = getattr(maker, "DECLARATION", None) or _undeclared()
    if declared.specified and "DECLARATION" not in getattr(maker, "__dict__", ()):
        # A subclass may change the rules, so the specification no longer applies.
        declared = msgspec.structs.replace(declared, specified=False)
    if declared.family and name not in PROTOCOLS:
        base = declaration_of(declared.family)
        if (declared.proposal, declared.votes) != (base.proposal, base.votes):
            declared = msgspec.structs.replace(declared, family="")
    if has_own_leader_rule(declared) and not declared.follows_leader:
        from consensus.declaring.own_leaders import (
            rule_in_force,
        )  # It needs this module's ``Environment``.

        rule = rule_in_force(maker, declared.leader, _shipped_rule(declared), declared.tuning)
        declared = msgspec.structs.replace(declared, leader=rule)
    log_record = getattr(maker, "LOG_RECORD", declared.log_record)
    if log_record is declared.log_record:
        return declared
    return msgspec.structs.replace(declared, log_record=log_record)


def has_own_leader_rule(declared: Declaration) -> bool:
    """Whether a variant of PBFT or QBFT declares another order of leaders than the shipped one."""
    is_variant = declared.family in ("pbft", "qbft") or declared.specified or declared.qbft_rules
    return is_variant and declared.leader is not _shipped_rule(declared)


def follows_own_order(declared: Declaration) -> bool:
    """Whether a variant opted in to its own order of leaders. A model that assumes the usual
    rotation doesn't hold for it, since such an order may repeat or skip validators."""
    return declared.follows_leader and has_own_leader_rule(declared)


def _shipped_rule(declared: Declaration) -> LeaderRule:
    family = "qbft" if declared.qbft_rules or declared.family == "qbft" else "pbft"
    return cast(Declaration, built_in_declaration(family)).leader


def built_in_declaration(name: str) -> Declaration | None:
    """Return the ``Declaration`` of a built-in protocol, or None. For readers that run nothing."""
    if name in _DECLARATIONS:
        return cast(Declaration, _resolved(_DECLARATIONS[name], "declaration"))
    return declaration_of(name) if name in PROTOCOLS else None


def known(name: str) -> Declaration:
    """Like ``declaration_of``, but falls back to PBFT's if the protocol cannot be imported. For
    readers of recorded runs."""
    try:
        return declaration_of(name)
    except ConfigurationError:
        return declaration_of(DEFAULT)


def is_external(name: str) -> bool:
    """Whether chainsim hosts the protocol as an external one: a command, or a ``chainsim.Node``."""
    if name in PROTOCOLS:
        return False
    return command_of(name) is not None or known(name).log_record is DiskRecord


@cache
def _undeclared() -> Declaration:
    """The default declaration: PBFT's, without forensics and specification checks."""
    return msgspec.structs.replace(
        declaration_of(DEFAULT), forensics=None, specified=False, leaves_on_request=False, family=""
    )


def log_record_of(name: str) -> Any:
    """Return the vote log record type of the protocol ``name``.

    Raises ``ConfigurationError`` if there is no such protocol.
    """
    return declaration_of(name).log_record


def find_protocol(name: str) -> Callable[[Environment], ConsensusProtocol]:
    """Return the replica factory for a key of ``PROTOCOLS`` or for ``"package.module:Name"``.

    Raises ``ConfigurationError`` if there is none.
    """
    if name in PROTOCOLS:
        return _imported(PROTOCOLS[name].path)
    if command_of(name) is not None:
        raise ConfigurationError("an external protocol runs only in a simulation, with --exec")
    if ":" not in name:
        raise ConfigurationError(f'unknown protocol "{name}"')
    return _as_factory(name, import_named(name, "protocol"))


def import_named(name: str, kind: str) -> Any:
    """Import a user's ``"package.module:Name"``, which errors call a ``kind``, such as "check".

    Raises ``ConfigurationError`` if that fails, and under ``without_users_code``.
    """
    if is_withheld(name):
        raise ConfigurationError(f"the {kind} {name} is not imported while a stored run is read")
    if name.partition(":")[0] in sys.modules:
        return _resolved(name, kind)
    return _import_guard(_resolved, name, kind)


def as_part_of_import(name: str, trial: Callable[[], str]) -> str:
    """Call ``trial``, which runs code of the protocol ``name``, under the guard of its import."""
    return cast(str, _import_guard(lambda *_: trial(), name, "protocol"))


def _imported(name: str) -> Callable[[Environment], ConsensusProtocol]:
    return _as_factory(name, _resolved(name, "protocol"))


def _resolved(name: str, kind: str) -> Any:
    module, _, path = name.partition(":")
    try:
        found: Any = import_module(module)
        for attribute in path.split("."):
            found = getattr(found, attribute)
    except Exception as error:  # the module's own code runs here, and may raise anything
        reason = f"{error}{_clash_hint(error)}"
        raise ConfigurationError(f"can't import the {kind} {name}: {reason}") from error
    return found


def _clash_hint(error: Exception) -> str:
    """Advice for an error that a module of chainsim lacks a name: a user's own ``nodes.py``, for
    example, is never imported. Empty for any other error."""
    if isinstance(error, AttributeError) and isinstance(error.obj, ModuleType):
        module = error.obj.__name__
    elif type(error) is ImportError:  # ``chainsim._packages`` explains a missing module
        module = error.name or ""
    else:
        return ""
    package = module.partition(".")[0]
    if package not in ("consensus", "nodes", "scenarios"):
        return ""
    return f". chainsim has its own package {package!r}; if you mean your own code, rename it"


def _as_factory(name: str, found: Any) -> Callable[[Environment], ConsensusProtocol]:
    if not callable(found):
        raise ConfigurationError(f'"{name}" is not a protocol: it is not callable')
    factory: Callable[[Environment], ConsensusProtocol] = found
    return factory
