"""Validates a user's consensus protocol (a subclass of ``Node``), and reads what it declares.

A protocol that runs as a separate program declares its fault model, links and features in a
*greeting*, its answer to chainsim's first line, hello. A ``Node`` class declares them as class
attributes, from which ``greeting_of`` builds the same greeting.
"""

import inspect
from collections.abc import Iterator
from functools import cache
from typing import Any, Final

import msgspec

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.commands import encode_protocol_name
from chainsim.users_protocols.external.values import signer_keys
from consensus.declaration import Declaration
from consensus.declaring.external import command_of, declaration_in
from consensus.declaring.lookup import find_protocol, is_external
from consensus.errors import ConfigurationError
from scenarios.support.signatures import signature_of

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
"""The class attributes that become fields of the greeting."""


class Declared:
    """The descriptor behind ``Node.DECLARATION``, from which the rest of chainsim reads a
    protocol's properties. Reading it raises ``ConfigurationError`` if the class is invalid.

    The value is computed on access, and not when the class is defined, because a user's abstract
    base class may lack required attributes.
    """

    def __get__(self, _node: object, owner: type) -> Declaration | None:
        if "DECLARATION" in vars(owner):  # Node itself: help(Node) reads this, and must not fail
            return None
        return declaration_in(encode_protocol_name("", greeting_of(owner)))


def greeting_of(node_class: Any) -> wire.Greeting:
    """Validate a class, and return the properties that it declares. Raises
    ``ConfigurationError``."""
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
    """Whether a run may fast-forward through idle time, which a ``Node`` class permits by setting
    ``skip_idle``. That promise is about its ``on_timer`` and ``on_message``, so a subclass that
    overrides one of them must set it again."""
    if not is_external(protocol) or command_of(protocol) is not None:
        return False
    node_class: Any = find_protocol(protocol)
    for owner in inspect.getmro(node_class):
        members = vars(owner)
        if "skip_idle" in members:
            return members["skip_idle"] is True
        if "on_timer" in members or "on_message" in members:  # overridden without the promise
            break
    return False


def _attribute_problems(given: dict[str, Any]) -> Iterator[str]:
    """Yield each mistake in the attributes, as a clause that continues "the class X …"."""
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
    """Return each mistake in the methods' signatures, as a clause that continues "the class X
    …"."""
    problems = []
    for name, parameters in HANDLERS.items():
        handler = getattr(node_class, name)
        if not inspect.isfunction(handler):
            continue
        if inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler):
            problems.append(f"must define {name} without async or yield")
        try:
            signature_of(handler, follow_wrapped=False).bind(*parameters)
        except TypeError:
            problems.append(f"must define {name} as {name}({', '.join(parameters)})")
    try:
        signature_of(node_class.invariant).bind("nodes")
        is_classmethod = not inspect.isfunction(inspect.getattr_static(node_class, "invariant"))
    except TypeError:
        is_classmethod = False
    if not is_classmethod:
        problems.append("must define invariant as a @classmethod invariant(cls, nodes)")
    return tuple(problems)
