"""The fields and the permitted senders of every verb, for the reference page."""

from __future__ import annotations

from collections.abc import Iterator

from nodes.ledger.transactions import TYPES
from scenarios.verbs.spec import Verb
from scenarios.verbs.table import VERBS
from tests.docs import transaction_reference, workload_reference


def senders() -> Iterator[tuple[str, str, str]]:
    """Each case of a verb, its transaction, and the roles that the ledger lets send it."""
    for name, verb in VERBS.items():
        for body, case in verb.transactions:
            roles = transaction_reference.senders(TYPES[body])
            yield f"`{name}` {case}".strip(), f"`{TYPES[body]}`", roles


def fields_by_verb() -> Iterator[tuple[str, str, str]]:
    """Each verb with its required and its optional fields."""
    for name, verb in VERBS.items():
        yield f"`{name}`", _listed(verb.required), _listed(verb.optional)


def meanings() -> Iterator[tuple[str, str, str]]:
    """The name, type and meaning of each field that is not itself a verb."""
    for name, kind, _default, meaning in workload_reference.field_rows(Verb, ""):
        if name.strip("`") not in VERBS:
            yield name, kind, meaning


def _listed(fields: tuple[str, ...]) -> str:
    return ", ".join(f"`{field.rstrip('_')}`" for field in fields)
