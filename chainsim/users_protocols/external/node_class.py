"""Checks a ``Node`` subclass, and reads its attributes as the pipe's answer to hello."""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from functools import cache
from typing import Any, Final

import msgspec

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.commands import name_with
from chainsim.users_protocols.external.values import signer_keys
from consensus.declaration import Declaration
from consensus.declaring.external import command_of, declaration_in
from consensus.declaring.lookup import find_protocol, is_external
from consensus.errors import ConfigurationError

HANDLERS: Final = {
    "__init__": ("self",),
    "on_boot": ("self", "records"),
    "on_submit": ("self", "token"),
    "on_message": ("self", "sender", "message"),
    "on_timer": ("self", "name"),
    "on_link": ("self", "peer", "up"),
}
"""The methods that chainsim calls, with their parameters."""
ATTRIBUTES: Final = ("fault_model", "resilience", "links", "progress_us", "signers", "ranges")
"""The class attributes that are fields of the answer to hello."""


class Declared:
    """Derives the ``DECLARATION`` of a subclass on use, since a base class may be incomplete.
    Raises ``ConfigurationError``."""

    def __get__(self, _node: object, owner: type) -> Declaration | None:
        if "DECLARATION" in vars(owner):  # Node itself, whose members help() reads
            return None
        return declaration_in(name_with("", greeting_of(owner)))


def greeting_of(node_class: Any) -> wire.Greeting:
    """The properties that a class declares. Raises ``ConfigurationError``."""
    given = {name: getattr(node_class, name) for name in ATTRIBUTES if hasattr(node_class, name)}
    if problems := [*_attribute_problems(given), *_handler_problems(node_class)]:
        raise ConfigurationError(f"the class {node_class.__name__} {'. It also '.join(problems)}")
    features = ["mempool"] if node_class.mempool is True else []
    if node_class.has_disk is False:
        features.append("diskless")
    hello = {"version": wire.VERSION, "features": features, "signers": (), **given}
    try:
        greeting = msgspec.convert(hello, wire.Greeting)
    except msgspec.ValidationError as error:
        problem = f"the class {node_class.__name__} has an invalid attribute: {error}"
        raise ConfigurationError(problem) from None
    return msgspec.structs.replace(greeting, signers=signer_keys(greeting.signers))


def allows_skipping(protocol: str) -> bool:
    """Whether a protocol is a ``Node`` class that declares ``skip_idle`` for its handlers."""
    if not is_external(protocol) or command_of(protocol) is not None:
        return False
    node_class: Any = find_protocol(protocol)
    for owner in inspect.getmro(node_class):
        members = vars(owner)
        if "skip_idle" in members:
            return members["skip_idle"] is True
        if "on_timer" in members or "on_message" in members:  # no base class can vouch for these
            break
    return False


def _attribute_problems(given: dict[str, Any]) -> Iterator[str]:
    model = given.get("fault_model")
    if model not in ("crash", "byzantine"):
        yield 'must set fault_model = "crash" or fault_model = "byzantine"'
    if given["links"] not in ("datagram", "ordered"):
        yield 'must set links to "datagram" or "ordered"'
    if model != "crash" and "signers" not in given:
        must = "must" if model == "byzantine" else 'must, with "byzantine",'
        yield (
            f"{must} name the message fields that hold the ids of signers, as in signers = "
            '("voter",), so that no attacker forges them. If there are none, set signers = ()'
        )
    if isinstance(given.get("signers"), str):
        yield f'must list its signers in a tuple: signers = ("{given["signers"]}",)'


@cache
def _handler_problems(node_class: Any) -> tuple[str, ...]:
    problems = []
    for name, parameters in HANDLERS.items():
        handler = getattr(node_class, name)
        if not inspect.isfunction(handler):
            continue
        if inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler):
            problems.append(f"must define {name} without async or yield")
        try:
            inspect.signature(handler, follow_wrapped=False).bind(*parameters)
        except TypeError:
            problems.append(f"must define {name} as {name}({', '.join(parameters)})")
    try:
        inspect.signature(node_class.invariant).bind("nodes")
        is_shared = not inspect.isfunction(inspect.getattr_static(node_class, "invariant"))
    except TypeError:
        is_shared = False
    if not is_shared:
        problems.append("must define invariant as a @classmethod invariant(cls, nodes)")
    return tuple(problems)
