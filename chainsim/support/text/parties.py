"""Shows the names of parties whose ids, which are plain ASCII, don't spell them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, TypeVar, cast

import msgspec

T = TypeVar("T")

_ID_FIELDS: Final = ("party", "bidder", "debtor", "creditor", "account", "source", "target")
"""The fields of results that contain the id of a party or an account."""


def labelled(id_: str, names: Mapping[str, str]) -> str:
    """The id of a party or of one of its accounts, after the party's name if ``names`` has it."""
    name = names.get(id_.partition("/")[0])
    return f"{name} ({id_})" if name else id_


def with_labels(result: T, names: Mapping[str, str]) -> T:
    """A copy of a result for display, in which all parties and accounts are ``labelled``."""

    def copied(value: Any, field: str) -> Any:
        if isinstance(value, msgspec.Struct):
            fields = msgspec.structs.asdict(value).items()
            return msgspec.structs.replace(value, **{key: copied(it, key) for key, it in fields})
        if type(value) is tuple:
            return tuple(copied(it, field) for it in value)
        return labelled(value, names) if isinstance(value, str) and field in _ID_FIELDS else value

    return cast("T", copied(result, "")) if names else result
