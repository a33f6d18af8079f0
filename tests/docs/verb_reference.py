"""The examples, the fields and the permitted senders of every verb, for the reference page."""

from collections.abc import Iterable, Iterator

from nodes.ledger.transactions import TYPES
from scenarios.verbs.spec import Verb
from scenarios.verbs.table import VERBS
from tests.docs import transaction_reference, workload_reference
from tests.docs.fields import SEE_MEANING, meaning, table


def examples(names: Iterable[str]) -> str:
    """A table of some verbs, from the docstrings of their fields in ``Verb``."""
    rows = []
    for name in names:
        text, _, example = meaning(Verb, name).partition(" Example: ")
        assert example, f'the docstring of Verb.{name} must end with "Example: " and a step'
        rows.append((example, text))
    return table(("step", "what the verb names, and its effect"), rows)


def senders() -> Iterator[tuple[str, str, str]]:
    """Each case of a verb, its transaction, and the roles that the ledger lets send it."""
    for name, verb in VERBS.items():
        for body, case, _ in verb.transactions:
            roles = transaction_reference.senders(TYPES[body])
            yield f"`{name}` {case}".strip(), f"`{TYPES[body]}`", roles


def fields_by_verb() -> Iterator[tuple[str, str, str]]:
    """Each verb with its required and its optional fields."""
    for name, verb in VERBS.items():
        yield f"`{name}`", _listed(verb.required), _listed(verb.optional)


def meanings() -> Iterator[tuple[str, str, str]]:
    """The name, type and meaning of each field that is not itself a verb."""
    for name, kind, default, text in workload_reference.field_rows(Verb, ""):
        if name.strip("`") in VERBS:
            continue
        # This table has no column for defaults.
        if default and default != SEE_MEANING:
            yield name, kind, f"{text} Default: {default}."
        else:
            yield name, kind, text


def _listed(fields: tuple[str, ...]) -> str:
    return ", ".join(f"`{field.rstrip('_')}`" for field in fields)
