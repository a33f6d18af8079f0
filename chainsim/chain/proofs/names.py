"""Keeps text that a sender chose out of the sentence that states what a proof proves.

Validators sign whatever a request contains, so their signatures don't make its words true. An
account named "x, and bank-a owes 5" could otherwise add a false clause. The sentence takes only
ids, which are single words, and accounts only if their owner is proven.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import asdict

from consensus.settings import Settings
from nodes.ledger import transactions as tx

FREE_FIELDS: Final = ("order", "name", "arguments")
"""The fields of a transaction in which the ledger accepts any text."""
ACCOUNT_FIELDS: Final = ("source", "target", "account", "securities_account")
_ID: Final = re.compile(r"[\w./+#:-]+", re.ASCII)


def is_id(text: str) -> bool:
    """Whether ``text`` is one word, which can't add a clause to a sentence."""
    return bool(_ID.fullmatch(text))


def quoted(text: str) -> str:
    """Quotes ``text`` in ASCII, so that no character can end the quotation or seem to."""
    return json.dumps(text)


def named(*texts: str) -> str:
    """Joins ids with spaces, and quotes each text that is no id."""
    return " ".join(text if is_id(text) else quoted(text) for text in texts)


def text_fields(fields: Mapping[str, object]) -> Iterator[tuple[str, str]]:
    """Yields (field, text) for each text in ``fields``, and in their amounts, legs and settings."""
    for field, value in fields.items():
        if isinstance(value, tx.Money | tx.Leg):
            yield from text_fields(asdict(value))
        elif isinstance(value, Settings):
            yield from (("leaders", leader) for leader in value.leaders or ())
        elif isinstance(value, str) and value:
            yield field, value
