"""The annotations that keep an attacker from forging a field freely."""

import sys
from dataclasses import make_dataclass
from types import ModuleType

import pytest

from chainsim.users_protocols.external.hints import exact_fields

MODULE = """
from dataclasses import dataclass
from typing import Annotated, Literal, NamedTuple, NewType, Optional
from msgspec import Struct

Step = Literal[1, 2]
Pair = NewType("Pair", tuple[int, int])
type Alias = Step
type Partly = Missing | Literal[1, 2]
Endless = "Endless | None"

@dataclass
class Data:
    field: HINT
    rest: Missing[int]

class Row(NamedTuple):
    field: HINT
    rest: Missing[int]

class Record(Struct):
    field: HINT
    rest: Missing[int]
"""


@pytest.fixture(params=["", "from __future__ import annotations"], ids=["deferred", "strings"])
def module_with(request, monkeypatch):
    """Makes a user's module whose message classes have a ``field`` with the given hint."""

    def make(hint: str) -> ModuleType:
        module = ModuleType("messages_of_a_user")
        monkeypatch.setitem(sys.modules, module.__name__, module)
        exec(request.param + MODULE.replace("HINT", hint), vars(module))
        return module

    return make


@pytest.mark.parametrize(
    ("hint", "is_exact"),
    [
        ("Literal[1, 2]", True),
        ("'Step'", True),
        ("Alias", True),
        ("Partly", True),
        ("Pair", True),
        ("Annotated[Step, Missing(1)]", True),
        ("Annotated[Missing | Literal[1], 2]", True),
        ("Missing | Step", True),
        ("Missing | Literal['ping']", True),
        ("Literal['ping'] | missing.Unset | None", True),
        ("Missing[int] | tuple[int, str]", True),
        ("typing.Literal[1]", True),  # the module doesn't import that name
        ("Optional[tuple[int, missing.Block]]", True),
        ("tuple[Missing, ...]", False),
        ("Missing | list[Step]", False),
        ("Annotated[int, Step]", False),
        ("Missing[int]", False),
        ("Endless", False),
    ],
)
def test_an_annotation_counts_beside_an_unresolvable_one(module_with, hint, is_exact) -> None:
    module = module_with(hint)
    for kind in module.Data, module.Row, module.Record:
        assert exact_fields(kind) == (("field",) if is_exact else ()), kind


def test_a_final_field_counts_beside_an_annotation_that_is_no_expression() -> None:
    kind = make_dataclass("Message", [("field", "Final[Literal[1]]"), ("rest", "no expression")])
    assert exact_fields(kind) == ("field",)


def test_a_deferred_annotation_can_use_a_local_name() -> None:
    from typing import Literal

    class Message:
        field: Missing | Literal[1]  # noqa: F821

    assert exact_fields(Message) == ("field",)


def test_an_inherited_annotation_is_read_in_its_own_module_unless_it_is_replaced(module_with):
    base = module_with("Missing | Step").Data
    assert exact_fields(type("Derived", (base,), {})) == ("field",)
    assert exact_fields(type("Widened", (base,), {"__annotations__": {"field": int}})) == ()
