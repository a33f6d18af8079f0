"""Finds the quantities and face values that a scenario's *document* (its parsed TOML) gives as
bare numbers, to refuse or respell them. Such a number counts thousandths or cents."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from scenarios.errors import ScenarioError
from scenarios.files.quantities.typed_amounts import TypedAmounts
from scenarios.loading.user_notation.amounts import amounts_of
from scenarios.loading.user_notation.bare_amounts import (
    add_minor_suffixes,
    bare_amount_errors,
    drop_minor_suffixes,
    is_bare,
)
from scenarios.syntax.raw import Raw, steps_with_paths, table_at, tables_with_paths


def read_bare_numbers(document: Raw, is_strict: Callable[[str], bool]) -> list[ScenarioError]:
    """Drop the suffix ``_minor`` in the bodies of transactions, and return the errors. A bare
    number is an error in the workloads and steps whose path ``is_strict``."""
    errors: list[ScenarioError] = []
    amounts = amounts_of(document)
    for path, step in steps_with_paths(document):
        type_name, body = str(step.get("tx")), table_at(step, "body")
        if body and is_strict(path):
            errors += bare_amount_errors(type_name, body, f"{path}.body", amounts)
        errors += drop_minor_suffixes(type_name, body, f"{path}.body")
    for path, _, key, text in _bare_quantities(document):
        if is_strict(f"{path}.{key}") and (remedy := amounts.spellings(text)):
            problem = f"a bare number counts minor units; {remedy}"
            errors.append(ScenarioError(f"{path}.{key}", problem))
    return errors


def spell_out_bare_numbers(document: Raw, amounts: TypedAmounts) -> None:
    """Respell, in place, all that ``read_bare_numbers`` would refuse."""
    for _, step in steps_with_paths(document):
        add_minor_suffixes(str(step.get("tx")), table_at(step, "body"))
    for _, workload, key, text in _bare_quantities(document):
        if amounts.spellings(text):
            workload[key] = amounts.explicit(text)


def _bare_quantities(document: Raw) -> Iterator[tuple[str, Raw, str, str]]:
    """Yield (path, workload, key, the number with its series) for the workloads of commodities."""
    for path, workload in tables_with_paths(document, "workload"):
        for key in ("bar", "mint", "redeem"):
            if is_bare(workload.get(key)):
                yield path, workload, key, f"{workload[key]} {workload.get('series')}"
