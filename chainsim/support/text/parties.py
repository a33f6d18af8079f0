"""Adds the full names of parties (institutions and investors) to their ids, for display.

Ids are plain ASCII, so they can lose letters of the name. The argument ``names`` maps such ids to
the full names, which are then shown as in ``Société Générale (societe-generale)``.
"""

from collections.abc import Mapping
from typing import Any, Final, cast

import msgspec

_ID_FIELDS: Final = ("party", "bidder", "debtor", "creditor", "account", "source", "target")
"""The fields of results that contain the id of a party or an account."""


def party_label(id_: str, names: Mapping[str, str]) -> str:
    """Returns ``NAME (ID)`` for the id of a party or of its account (``PARTY/cash``), or the id
    alone if ``names`` lacks the party."""
    name = names.get(id_.partition("/")[0])
    return f"{name} ({id_})" if name else id_


def with_party_labels[T](result: T, names: Mapping[str, str]) -> T:
    """A copy of a result for display, in which all parties and accounts have their
    ``party_label``."""

    def copied(value: Any, field: str) -> Any:
        if isinstance(value, msgspec.Struct):
            fields = msgspec.structs.asdict(value)
            copies = {key: copied(item, key) for key, item in fields.items()}
            return msgspec.structs.replace(value, **copies)
        if type(value) is tuple:
            return tuple(copied(item, field) for item in value)
        return (
            party_label(value, names) if isinstance(value, str) and field in _ID_FIELDS else value
        )

    return cast("T", copied(result, "")) if names else result
