"""Derives ids from the names in a scenario, within the ledger's limit on their length.

An id is normally the plain concatenation of its parts, such as ``bank-a/cash``. If that is too
long, the end of the name is replaced by a hash of the whole name, so that similar names stay
distinct.
"""

from base64 import b32encode
from collections.abc import Iterator
from hashlib import sha256
from itertools import count
from typing import Final

MAX_ID_LENGTH: Final = 64
"""The maximum length of an id in a transaction (``nodes.ledger.values.bodies.Name``)."""
_DIGEST_LENGTH: Final = 8
"""The length of that hash, in base-32 characters."""


def fitted_id(name: str, suffix: str, limit: int = MAX_ID_LENGTH) -> str:
    """``name`` followed by ``suffix``, with the name shortened if both exceed ``limit`` characters.
    A suffix that leaves no room for the digest is shortened with the name."""
    if len(name) + len(suffix) <= limit:
        return name + suffix
    if len(suffix) + _DIGEST_LENGTH > limit:
        name, suffix = name + suffix, ""
    digest = b32encode(sha256(name.encode(errors="surrogatepass")).digest()).decode().lower()
    room = limit - len(suffix) - _DIGEST_LENGTH - 1
    # The ledger refuses an id with two separators in a row.
    beginning = name[: max(room, 0)].rstrip("._/+-")
    return (f"{beginning}-" if beginning else "") + digest[:_DIGEST_LENGTH] + suffix


def account_id(party: str, name: str) -> str:
    """The id of a party's account in the genesis, such as ``PARTY/cash``."""
    return fitted_id(party, f"/{name}")


def opening_ids(owner: str, opener: str, name: str) -> Iterator[str]:
    """Yield the ids with which ``opener`` can open accounts for ``owner`` during a run, in order of
    preference: ``OWNER/NAME``, ``OWNER/NAME-2``, and so on.

    The ledger requires the full id of the owner or of the opener before the slash. If the owner's
    id leaves too little room, the opener's is used. If that does too, the ids are ``OWNER/1``,
    ``OWNER/2`` and so on, for as long as they fit.
    """
    room = MAX_ID_LENGTH - len(owner) - 1
    openers_room = MAX_ID_LENGTH - len(opener) - 1
    spare_numbers = count(1)
    for number in count(1):
        suffix = f"-{number}" if number > 1 else ""
        if room >= min(len(name + suffix), _DIGEST_LENGTH):
            yield f"{owner}/{fitted_id(name, suffix, room)}"
        elif openers_room >= _DIGEST_LENGTH:
            yield f"{opener}/{fitted_id(f'{owner}/{name}', suffix, openers_room)}"
        elif len(spare := str(next(spare_numbers))) <= room:
            yield f"{owner}/{spare}"
        else:
            return
