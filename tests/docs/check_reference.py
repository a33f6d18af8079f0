"""The manual's lists on stalls, users' checks and claims, from their declarations."""

import ast
import inspect
from collections.abc import Callable, Iterator
from functools import partial

from chainsim.checks.liveness import causes
from consensus import claims
from scenarios.syntax.descriptions import as_text
from scenarios.user_code import users_checks
from tests.docs.fields import table
from tests.docs.listed_terms import prose
from tests.docs.listed_values import docstring_below, listing, literal


def _alternatives(expression: ast.expr) -> Iterator[str]:
    """The string constants that an expression can evaluate to."""
    match expression:
        case ast.Constant(value=str(text)):
            yield text
        case ast.IfExp():
            yield from _alternatives(expression.body)
            yield from _alternatives(expression.orelse)


def stall_causes() -> str:
    """The list in the docstring of ``Cause``, which must have each name that a rule gives."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(inspect.getsource(causes))):
        match node:
            case (
                ast.Call(func=ast.Name(id="Cause"), args=[name, *_])
                | ast.keyword(arg="name", value=name)
                | ast.Assign(targets=[ast.Name(id="name")], value=name)
            ):
                names.update(_alternatives(name))
    return listing("cause", causes.Cause.__doc__ or "", names)


def _members(cls: type) -> str:
    """The public fields and methods of a hook's argument."""
    names = list(inspect.get_annotations(cls))
    for name, method in vars(cls).items():
        if inspect.isfunction(method):
            _, *parameters = inspect.signature(method).parameters
            names.append(f"{name}({', '.join(parameters)})")
    return ", ".join(f"`{name}`" for name in names if not name.startswith("_"))


def check_methods() -> str:
    rows = []
    for hook in users_checks.HOOKS:
        method = getattr(users_checks.Check, hook)
        _, argument = inspect.signature(method).parameters.values()
        cls = argument.annotation
        rows.append((f"`{hook}({argument.name})`", as_text(method.__doc__), _members(cls)))
    return table(("method to override", "meaning", "its argument has"), rows)


GENERATED: dict[str, Callable[[], str]] = {
    "stall-causes": stall_causes,
    "check-methods": check_methods,
    "check-limits": lambda: prose(users_checks.Check.__doc__, start="Some runs can't"),
    "claim-rules": partial(literal, "rule", claims, "Rule"),
    "claim-values": lambda: prose(docstring_below(claims, "Value")),
    "claim-quorums": lambda: prose(docstring_below(claims, "QUORUM_RULES")),
    "claim-advice": lambda: prose(claims.__doc__, start="Adapt the lemmas"),
}
