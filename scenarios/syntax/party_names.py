"""Decides when two names mean the same party, account or security, in scenarios and data files.

Names are equal if their ``name_key`` is. A looser match, such as "Credit SA" for "Crédit S.A.", may
only find something that is declared already, and the user must be shown the match.
"""

import re
import unicodedata
from collections import Counter
from collections.abc import Iterable, Mapping
from itertools import accumulate
from typing import Final

from nodes.ledger.values.records import Party
from scenarios.errors import quoted
from scenarios.tables.genesis_spec import PartySpec

_LONGEST_ID: Final = 48
"""The maximum length of a derived id, which leaves room for a number and an account's name."""
_LETTERS: Final = str.maketrans({"ø": "o", "æ": "ae", "œ": "oe", "ł": "l", "đ": "d", "\u0131": "i"})


def name_key(name: str) -> str:
    """Fold letter case, Unicode forms and runs of white space, and nothing else."""
    folded = unicodedata.normalize("NFKD", unicodedata.normalize("NFD", name).casefold()).casefold()
    return " ".join(unicodedata.normalize("NFKD", folded).split())


def _unaccented(name: str) -> str:
    return re.sub("[\u0300-\u036f]", "", unicodedata.normalize("NFKD", name.translate(_LETTERS)))


def letters(name: str) -> str:
    """A name's letters and digits alone, which similar names share."""
    return "".join(filter(str.isalnum, _unaccented(name_key(name))))


def derived_id(name: str, fallback: str = "party") -> str:
    """An id of a name's Latin letters and digits: "Crédit S.A." gives "credit-s-a"."""
    parts = re.findall("[a-z0-9]+", _unaccented(name.casefold()))
    return "-".join(parts)[:_LONGEST_ID].strip("-") or fallback


def obscured_names(parties: Iterable[PartySpec | Party]) -> dict[str, str]:
    """Party id -> name, only where the id lost letters of the name or had a number added."""
    return {
        party.id: " ".join(party.name.split())
        for party in parties
        if party.name and _is_obscured(party.name, party.id)
    }


def distinct_names(names: Mapping[str, str]) -> dict[str, str]:
    """Party id -> name, with the id appended if another party has the same name."""
    counts = Counter(map(name_key, names.values()))
    return {
        id_: f"{name} ({id_})" if counts[name_key(name)] > 1 else name
        for id_, name in names.items()
    }


def _is_obscured(name: str, id_: str) -> bool:
    stem = derived_id(name)
    is_numbered = id_.startswith(f"{stem}-") and id_[len(stem) + 1 :].isdigit()
    return is_numbered or (id_ == stem and not name.isascii())


def are_alike(one: str, other: str) -> bool:
    """Whether two names differ only in accents, spaces and punctuation. The vowel and tone signs
    of other scripts are no accents, and "12-345" is like "12345" but not like "123-45"."""
    texts = [_unaccented(name_key(name)) for name in (one, other)]
    # The Unicode categories of letters, marks and numbers.
    characters = [[c for c in text if unicodedata.category(c)[0] in "LMN"] for text in texts]
    # The positions at which groups of digits end. One name may have more of them, but no others.
    cuts = [{*accumulate(map(len, re.findall(r"\d+", text)))} for text in texts]
    return (
        bool(characters[0])
        and characters[0] == characters[1]
        and (cuts[0] <= cuts[1] or cuts[1] <= cuts[0])
    )


def matches_note(matched: Mapping[str, str]) -> str:
    """Describe all names that were taken for an id whose own name is only similar."""
    pairs = (f"{quoted(name)} as {id_}" for name, id_ in matched.items())
    return f"read by a similar name: {', '.join(pairs)}"


class NameIndex:
    """Finds ids by name, given pairs of a name and an id."""

    def __init__(self, pairs: Iterable[tuple[str, str]]) -> None:
        self._equal: Final[dict[str, set[str]]] = {}
        self._similar: Final[dict[str, list[tuple[str, str]]]] = {}
        for name, id_ in pairs:
            self._equal.setdefault(name_key(name), set()).add(id_)
            self._similar.setdefault(letters(name), []).append((name, id_))

    def equal(self, name: str) -> list[str]:
        """The ids that have this name."""
        return sorted(self._equal.get(name_key(name), ()))

    def alike(self, name: str) -> list[str]:
        """The ids that have this name or, if there is none, a name like it."""
        similar = self._similar.get(letters(name), ())
        return self.equal(name) or sorted({id_ for other, id_ in similar if are_alike(name, other)})

    def nearest(self, name: str) -> list[str]:
        """The result of ``alike`` or, if that is empty, the ids whose name has the same letters."""
        return self.alike(name) or sorted({id_ for _, id_ in self._similar.get(letters(name), ())})
