"""Reports the amounts that a user probably meant in another unit.

Other modules describe each such value in a sentence, called a *doubt*. For example, "100 BOND"
could mean 100 bonds or a face value of 100. This module decides whether the loader refuses the
value or only warns. From version 5 of the file format (the *schema*) on, such an amount is an
error; the flag for that is ``meanings.explicit_amounts``.

A scenario file can extend a *base* file. Each value is judged by the schema of the file that states
it, so an older file can still serve as the base of a newer one.
"""

from collections.abc import Callable, Mapping

from scenarios.errors import ScenarioError
from scenarios.loading.reading.sources import Source
from scenarios.syntax.raw import Raw
from scenarios.tables.meanings import Meanings

Origin = Callable[[str], Source | None]
"""Gives the file that states the value at a field path; None if an override, such as --set,
does."""


def judge_amounts(
    doubts: Mapping[str, str], document: Raw, origin: Origin
) -> tuple[list[ScenarioError], list[str]]:
    """Turn ``doubts`` (field path -> why its amount misleads) into errors and at most one
    warning."""
    errors, warnings = [], []
    for path, doubt in doubts.items():
        source = origin(path)
        if source and not source.is_by_user and not source.meanings.explicit_amounts:
            continue  # The user didn't write this file, and its schema allows the amount.
        # A value from a base file (depth above 0) is judged by the schema of that file.
        meanings = source.meanings if source and source.depth else Meanings.of(document)
        if meanings.explicit_amounts:
            errors.append(ScenarioError(path, doubt))
        else:
            warnings.append(f"{path}: {doubt}")
    if len(warnings) > 1:
        return errors, [f"{warnings[0]} (the first of {len(warnings):,} doubtful amounts)"]
    return errors, warnings
