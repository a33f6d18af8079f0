"""The annotations that keep an attacker from forging a field freely."""

from __future__ import annotations

from dataclasses import dataclass, make_dataclass
from typing import TYPE_CHECKING, Literal, NamedTuple, NewType

import msgspec
import pytest

from chainsim.users_protocols.external.hints import exact_fields

if TYPE_CHECKING:
    from collections.abc import Sequence

Step = Literal[1, 2]
Pair = NewType("Pair", tuple[int, int])
type Alias = Step
Endless = "Endless | None"


@dataclass
class Base:
    step: Step
    widened: Step
    rest: Sequence[int]


class Row(NamedTuple):
    step: Step
    rest: Sequence[int]


class Record(msgspec.Struct):
    step: Step
    rest: Sequence[int]


@pytest.mark.parametrize(
    ("hint", "is_exact"),
    [
        ("Literal[1, 2]", True),
        ("'Step'", True),
        ("Alias", True),
        ("Pair", True),
        ("Annotated[Step, Missing(1)]", True),
        ("Final[Step]", True),
        ("Missing | Step", True),
        ("Optional[tuple[int, missing.Block]]", True),
        ("tuple[Missing, ...]", False),
        ("Annotated[int, Step]", False),
        ("Missing[int]", False),
        ("Endless", False),
        ("no expression", False),
    ],
)
def test_an_annotation_counts_beside_an_unresolvable_one(hint: str, is_exact: bool) -> None:
    kind = make_dataclass("Message", [("field", hint), ("rest", "Missing")])
    kind.__module__ = __name__
    assert exact_fields(kind) == (("field",) if is_exact else ())


def test_an_inherited_annotation_is_read_in_its_own_module_unless_it_is_replaced() -> None:
    assert exact_fields(make_dataclass("Derived", [("widened", int)], bases=(Base,))) == ("step",)


@pytest.mark.parametrize("kind", [Row, Record])
def test_named_tuples_and_structs_have_exact_fields(kind: type) -> None:
    assert exact_fields(kind) == ("step",)
