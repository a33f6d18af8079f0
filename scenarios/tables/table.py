"""Field types and the base class shared by the TOML tables of a scenario file."""

from typing import Annotated, Final, Literal, get_args

import msgspec

from consensus.parameters import Positive as Positive  # noqa: PLC0414

MAX_NAME: Final = 64
Name = Annotated[
    str,
    msgspec.Meta(
        pattern="^[a-z0-9]+(-[a-z0-9]+)*$",
        max_length=MAX_NAME,
        description=f"lower-case letters, digits and single hyphens (at most {MAX_NAME})",
    ),
]
NodeName = Annotated[
    str,
    msgspec.Meta(
        pattern="^[a-z0-9]+(-[a-z0-9]+)*'?$",
        max_length=MAX_NAME + 1,
        description="a node's id, followed by ' for its twin",
    ),
]
SELECTOR_WORDS: Final = ("primary", "random", "role", "city")
"""The words with which faults select nodes, and which no node may have as its id."""
Count = Annotated[int, msgspec.Meta(ge=0, le=10**9)]

Role = Literal["ministry", "central-bank", "licensor", "registrar", "exchange", "bank", "other"]
ROLES: Final[tuple[str, ...]] = get_args(Role)
REGULATORS: Final = (
    'a regulator is either the "licensor", which licenses exchanges, or the "registrar", which '
    "registers companies"
)
"""The hint for a user who gives a party a role such as "regulator", which doesn't exist."""


def means_regulator(role: object) -> bool:
    """Whether an unknown role is a general word for one of the two regulators."""
    stems = ("regulat", "supervis", "authority", "commission")
    return isinstance(role, str) and any(stem in role.lower() for stem in stems)


class Table(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Base class of scenario tables: frozen, keyword-only, and rejecting unknown fields."""
