"""The manual's lists for the test harness, from the declarations of what tests use."""

import inspect
import re
from collections.abc import Callable, Iterable
from functools import cached_property

from chainsim import Node, testing
from chainsim.checks.suite import CHECKS
from chainsim.testing import control
from chainsim.testing.false_passes.unused_hooks import HOOKS
from chainsim.testing.operations.queries import Readings
from chainsim.testing.parties.party import SimulatedParty
from chainsim.users_protocols.protocol_run import run
from consensus.declaration import Declaration
from consensus.outcomes import Outcome, Reason
from consensus.pbft.replica import Replica
from consensus.protocol import ConsensusProtocol
from scenarios.syntax.descriptions import as_text
from tests.docs.fields import meaning, table
from tests.docs.listed_terms import prose


def _public_names(cls: type) -> list[str]:
    """The public methods and properties of a class in the order of definition, its bases' first."""
    names = []
    for base in reversed(cls.__mro__):
        for name, member in vars(base).items():
            is_described = inspect.isfunction(member) or isinstance(
                member, property | cached_property | classmethod
            )
            if is_described and not name.startswith("_") and name not in names:
                names.append(name)
    return names


def _call(cls: type, name: str) -> str:
    """A member as a test writes it: a property's name, or a method with its parameters."""
    member = getattr(cls, name)
    if not callable(member):
        return f"`{name}`"
    parameters = []
    for parameter in inspect.signature(member).parameters.values():
        if parameter.kind is parameter.VAR_POSITIONAL:
            parameters.append(f"*{parameter.name}")
        elif parameter.kind is parameter.VAR_KEYWORD:
            parameters.append("…")
        elif parameter.kind is parameter.KEYWORD_ONLY:
            parameters.append(f"{parameter.name}=")
        elif parameter.name != "self":
            parameters.append(parameter.name)
    return f"`{name}({', '.join(parameters)})`"


def _docstring(owner: object, name: str) -> str:
    text = getattr(owner, name).__doc__
    assert text, f"{name} of {owner} needs a docstring"
    return str(text)


def _members(heading: str, cls: type, names: Iterable[str]) -> str:
    rows = [(_call(cls, name), as_text(_docstring(cls, name))) for name in names]
    return table((heading, "meaning"), rows)


def arguments() -> str:
    described = re.findall(
        r":param (\w+): (.*?)(?=:param |\n\n)", _docstring(testing, "cluster"), re.DOTALL
    )
    names = [name for name, _ in described]
    assert names == list(inspect.signature(testing.cluster).parameters), "a :param: is lacking"
    return table(
        ("argument", "meaning"), [(f"`{name}`", as_text(text)) for name, text in described]
    )


def operations() -> str:
    readings = _public_names(Readings)
    names = [name for name in _public_names(testing.Cluster) if name not in readings]
    # The order of the groups in which a cluster lists its attributes, and then all others.
    listed = [name for group in control._GROUPS.values() for name in group if name in names]
    return _members("call", testing.Cluster, dict.fromkeys([*listed, *names]))


def node() -> str:
    """The attributes that a subclass of ``Node`` declares, and the summary of each other member."""
    attributes = [(f"`{name}`", meaning(Node, name)) for name in Node.__annotations__]
    members = []
    for name in _public_names(Node):
        summary = _docstring(Node, name).partition("\n\n")[0]
        members.append((_call(Node, name), as_text(summary)))
    declared = table(("class attribute", "meaning"), attributes)
    return f"{declared}\n{table(('member', 'summary'), members)}"


def opaque_checks() -> str:
    """The checks that need what an opaque protocol hides."""
    return ", ".join(f"`{name}`" for name, check in CHECKS.items() if check.needs) + ".\n"


def declaration() -> str:
    rows = [(f"`{name}`", meaning(Declaration, name)) for name in Declaration.__struct_fields__]
    return table(("field", "meaning"), rows)


def reasons() -> str:
    rows = []
    for outcome in Outcome:
        for reason in Reason:
            if reason.outcome is outcome:
                rows.append((outcome.value, f"`{reason}`", meaning(Reason, reason.name)))
    return table(("outcome", "reason", "meaning"), rows)


TABLES: dict[str, Callable[[], str]] = {
    "kit-arguments": arguments,
    "kit-operations": operations,
    "kit-readings": lambda: _members("reading", Readings, _public_names(Readings)),
    "message-reasons": reasons,
    "kit-party": lambda: _members("call", SimulatedParty, _public_names(SimulatedParty)),
    "node-members": node,
    "replica-members": lambda: _members(
        "member", ConsensusProtocol, _public_names(ConsensusProtocol)
    ),
    "replica-hooks": lambda: _members("hook", Replica, HOOKS),
    "declaration-fields": declaration,
    "opaque-checks": opaque_checks,
    "counterexample-commands": lambda: prose(run.__doc__, start="The commands for runs"),
}
