"""Finds a consensus protocol and its declaration by name, and imports the code that users name.

A ``Declaration`` describes a protocol to the simulator and the checks: its message types, who leads
each view, and so on. A *variant* is a user's protocol that is derived from PBFT or QBFT.

A name is a key of ``PROTOCOLS``, a user's ``package.module:Name``, or the command that starts an
*external* protocol, which runs in another process. Users import the public names of this module
from ``consensus.protocol``.
"""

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

from consensus.declaration import WAIVABLE_RULES, Declaration
from consensus.declaring.external import DiskRecord, command_of, declaration_in
from consensus.errors import ConfigurationError
from consensus.protocol import ConsensusProtocol, Environment
from consensus.types import LeaderRule


class Shipped(msgspec.Struct, frozen=True):
    """A built-in protocol, whose replica factory is imported from ``path`` on first use."""

    path: str

    def __call__(self, environment: Environment) -> ConsensusProtocol:
        return _import_factory(self.path)(environment)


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


_ALLOWED: Final = ContextVar[Container[str] | None]("allowed", default=None)
"""The ``module:Name`` strings that may be imported at present; None allows all of them."""
_import_guard: Callable[..., Any] = operator.call
_call_guard: Callable[..., Any] = operator.call


def guard_users_code(of_imports: Callable[..., Any], of_calls: Callable[..., Any]) -> None:
    """Route imports of users' modules through ``of_imports(function, name, kind)``, and
    ``call_users_code`` through ``of_calls(function, *arguments)``.

    Each guard must return what the function does. It can protect the process while the user's code
    runs. That takes signals and streams, which this package must not use, so the caller supplies
    it.
    """
    global _import_guard, _call_guard
    _import_guard, _call_guard = of_imports, of_calls


def call_users_code[T](function: Callable[..., T], *arguments: object) -> T:
    """Call a user's function, such as a method of a contract; see ``guard_users_code``."""
    return cast("T", _call_guard(function, *arguments))


@contextmanager
def without_users_code(allowed: Container[str] | None = None) -> Iterator[None]:
    """Forbid importing users' code, within a ``with`` block or a decorated function.

    A stored folder could name any module, and importing it would execute it. So every command
    begins in such a block, and the functions of the Python API that read a folder open one. Only
    the ``module:Name`` strings in ``allowed`` may still be imported; by default, those that an
    enclosing block allows by name.
    """
    token = _ALLOWED.set((_ALLOWED.get() or ()) if allowed is None else allowed)
    try:
        yield
    finally:
        _ALLOWED.reset(token)


def allow_users_code(names: Container[str] | None = None) -> None:
    """Allow importing ``names``, or any code, until the enclosing ``without_users_code`` ends."""
    _ALLOWED.set(names)


def is_withheld(name: str) -> bool:
    """Whether ``without_users_code`` keeps ``name`` from being imported."""
    allowed = _ALLOWED.get()
    return allowed is not None and name not in allowed and ":" in name and command_of(name) is None


def declaration_of(name: str) -> Declaration:
    """Return the ``Declaration`` of the protocol ``name``.

    Raises ``ConfigurationError`` if there is no such protocol.
    """
    if (stored := declaration_in(name)) is not None:
        return stored
    factory: Any = find_protocol(name)
    declared: Declaration = getattr(factory, "DECLARATION", None) or _default_declaration()
    if declared.waives:
        _require_valid_waivers(name, declared)
    if declared.specified and "DECLARATION" not in getattr(factory, "__dict__", ()):
        # ``specified`` means that each step is checked against PBFT's specification. A subclass
        # that merely inherits the flag may have changed the rules.
        declared = msgspec.structs.replace(declared, specified=False)
    if declared.family and name not in PROTOCOLS:
        # ``family`` names the built-in protocol whose messages this one uses. Clear it if the types
        # of proposals or votes differ.
        base = declaration_of(declared.family)
        if (declared.proposal, declared.votes) != (base.proposal, base.votes):
            declared = msgspec.structs.replace(declared, family="")
    if declared.follows_leader and declared.leader is _shipped_rule(declared):
        # The replicas follow the shipped rule anyway, and under it a leader stays across epochs.
        declared = msgspec.structs.replace(declared, follows_leader=False)
    if has_own_leader_rule(declared) and not declared.follows_leader:
        # The variant declares its own leader rule, but its replicas may not implement it, so find
        # out which rule they follow. Few runs need this module, so it is imported late.
        from consensus.declaring.own_leaders import rule_in_force

        rule = rule_in_force(factory, declared.leader, _shipped_rule(declared), declared.tuning)
        declared = msgspec.structs.replace(declared, leader=rule)
    log_record = getattr(factory, "LOG_RECORD", declared.log_record)
    if log_record is declared.log_record:
        return declared
    return msgspec.structs.replace(declared, log_record=log_record)


def _require_valid_waivers(name: str, declared: Declaration) -> None:
    """Raise ``ConfigurationError`` if ``declared.waives`` would not do what it says."""
    waives: object = declared.waives
    stated = f"{name} declares waives={waives!r}"
    if not declared.specified or declared.opaque:
        raise ConfigurationError(
            f"{stated}, but PBFT's specification doesn't judge it; remove that"
        )
    if not isinstance(waives, tuple | list | set) or any(n not in WAIVABLE_RULES for n in waives):
        raise ConfigurationError(
            f"{stated}; write a tuple such as (18,), with numbers of the rules that the "
            f"specification judges: {', '.join(map(str, WAIVABLE_RULES))}"
        )


def has_own_leader_rule(declared: Declaration) -> bool:
    """Whether a variant of PBFT or QBFT declares another order of leaders than the shipped one."""
    is_variant = declared.family in ("pbft", "qbft") or declared.specified or declared.qbft_rules
    return is_variant and declared.leader is not _shipped_rule(declared)


def follows_own_leader_rule(declared: Declaration) -> bool:
    """Whether a variant declares its own order of leaders, and makes its replicas use that order
    by setting ``follows_leader``.

    Such an order may repeat or skip validators, so callers can't assume a rotation.
    """
    return declared.follows_leader and has_own_leader_rule(declared)


def _shipped_rule(declared: Declaration) -> LeaderRule:
    """The leader rule of the built-in protocol from which a variant is derived."""
    family = "qbft" if declared.qbft_rules or declared.family == "qbft" else "pbft"
    return cast(Declaration, built_in_declaration(family)).leader


def built_in_declaration(name: str) -> Declaration | None:
    """Return the ``Declaration`` of a built-in protocol, or None. Never imports a user's code."""
    if name in _DECLARATIONS:
        return cast(Declaration, _import_object(_DECLARATIONS[name], "declaration"))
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
def _default_declaration() -> Declaration:
    """The default declaration: PBFT's, without forensics and specification checks."""
    return msgspec.structs.replace(
        declaration_of(DEFAULT),
        forensics=None,
        specified=False,
        leaves_on_request=False,
        follows_settings=False,
        family="",
    )


def find_protocol(name: str) -> Callable[[Environment], ConsensusProtocol]:
    """Return the replica factory for a key of ``PROTOCOLS`` or for ``"package.module:Name"``.

    Raises ``ConfigurationError`` if there is none.
    """
    if name in PROTOCOLS:
        return _import_factory(PROTOCOLS[name].path)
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
        raise ConfigurationError(f"the {kind} {name} is not imported while a stored folder is read")
    if name.partition(":")[0] in sys.modules:
        return _import_object(name, kind)
    return _import_guard(_import_object, name, kind)


def as_part_of_import(name: str, trial: Callable[[], str]) -> str:
    """Call ``trial``, which tries out the user's protocol ``name``, and return its result. It runs
    under the same guard as an import (see ``guard_users_code``)."""
    return cast(str, _import_guard(lambda *_: trial(), name, "protocol"))


def _import_factory(name: str) -> Callable[[Environment], ConsensusProtocol]:
    return _as_factory(name, _import_object(name, "protocol"))


def _import_object(name: str, kind: str) -> Any:
    """Import ``module:Name`` and return that object; errors call it a ``kind``."""
    module, _, path = name.partition(":")
    try:
        target: Any = import_module(module)
        for attribute in path.split("."):
            target = getattr(target, attribute)
    except Exception as error:  # the module's own code runs here, and may raise anything
        reason = _file_name_advice(module, path) or f"{error}{_clash_hint(error)}"
        raise ConfigurationError(f"can't import the {kind} {name}: {reason}") from error
    return target


def _file_name_advice(module: str, attribute: str) -> str:
    """The right name if a file's path stands in place of a ``module``; otherwise empty."""
    parts = module.replace("\\", "/").removeprefix("./").removesuffix(".py").split("/")
    if parts == [module]:
        return ""
    advice = "name the module, not its file: write"
    if all(part.isidentifier() for part in parts[:-1]):
        return f'{advice} "{".".join(parts)}:{attribute}"'
    return f'{advice} "{parts[-1]}:{attribute}", and add its folder to PYTHONPATH'


def _clash_hint(error: Exception) -> str:
    """Advice if the error suggests that a user's module has the name of one of chainsim's packages.
    A user's own ``nodes.py``, for example, is hidden by ours. Empty for any other error."""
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


def _as_factory(name: str, imported: Any) -> Callable[[Environment], ConsensusProtocol]:
    if not callable(imported):
        raise ConfigurationError(f'"{name}" is not a protocol: it is not callable')
    factory: Callable[[Environment], ConsensusProtocol] = imported
    return factory
