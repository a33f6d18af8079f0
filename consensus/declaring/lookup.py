"""Finds a protocol and its declaration by name, and imports the code that users name.

A name is a key of ``PROTOCOLS``, a user's ``package.module:Name``, or the command of an external
protocol (``consensus.declaring.external``). Users import the public names of this module from
``consensus.protocol``.
"""

from __future__ import annotations

import operator
import sys
from collections.abc import Callable, Container, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache
from importlib import import_module
from types import ModuleType
from typing import Any, Final, cast

import msgspec

from consensus.declaration import Declaration
from consensus.declaring.external import DiskRecord, command_of, declaration_in
from consensus.errors import ConfigurationError
from consensus.protocol import ConsensusProtocol, Environment
from consensus.types import LeaderRule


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
    """Route imports of users' modules through ``guard(function, name, kind)``.

    The caller supplies the guard, because it needs signals and streams, which this package must not
    use.
    """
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
        # Only such variants need this module, so it stays out of the start-up.
        from consensus.declaring.own_leaders import rule_in_force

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
    """Whether a variant has its own order of leaders, and has set ``follows_leader``.

    Such an order may repeat or skip validators, so predictions that assume a rotation don't hold.
    """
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
    """Import ``module:Name`` and return that object; errors call it a ``kind``."""
    module, _, path = name.partition(":")
    try:
        target: Any = import_module(module)
        for attribute in path.split("."):
            target = getattr(target, attribute)
    except Exception as error:  # the module's own code runs here, and may raise anything
        reason = f"{error}{_clash_hint(error)}"
        raise ConfigurationError(f"can't import the {kind} {name}: {reason}") from error
    return target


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
