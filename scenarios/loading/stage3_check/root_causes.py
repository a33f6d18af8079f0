"""Finds the one mistake behind many errors, where a file lacks the market that its author meant.

A file without ``extends``, ``parties`` or a genesis gets a small built-in market. If the author
forgot or misspelt one of those fields, each step would report that market's parties and currency,
which the author has never heard of. The *document* is the file's parsed TOML.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from scenarios.errors import ScenarioError, typo_hint
from scenarios.loading.stage1_read.stage import is_within
from scenarios.market.raw_genesis import RawGenesis
from scenarios.syntax.raw import Raw, steps_with_paths
from scenarios.syntax.shorthands import node_ids
from scenarios.syntax.toml_writer import to_inline_toml

_MARKET_FIELDS: Final = ("extends", "parties", "genesis")
_SYMPTOMS: Final = ("workload", "duration")
"""The fields whose errors may only follow from the missing market."""


def with_root_cause(errors: Sequence[ScenarioError], document: Raw) -> list[ScenarioError]:
    """The errors of a refused file. If it lacks its market, that replaces the symptoms."""
    cause = _misspelt_field(errors, document) or _missing_parties(document)
    if cause is None:
        return list(errors)
    return [cause, *(error for error in errors if not is_within(error.path, _SYMPTOMS))]


def _misspelt_field(errors: Sequence[ScenarioError], document: Raw) -> ScenarioError | None:
    """The error about a top-level key that misspells a field which states the market."""
    misspelt = [key for key in document.keys() - _MARKET_FIELDS if typo_hint(key, _MARKET_FIELDS)]
    return next((error for error in errors if error.path in misspelt), None)


def _missing_parties(document: Raw) -> ScenarioError | None:
    """An error if a file without a genesis has verbs that name only parties which don't exist."""
    if "genesis" in document:
        return None
    known = {*RawGenesis(document).merged("parties"), *map(str, node_ids(document))}
    named: dict[str, None] = {}
    for _, step in steps_with_paths(document):
        if "onboard" in step or "admit" in step or "tx" in step:
            return None  # The step may register the parties.
        for key in ("from", "to"):
            if isinstance(step.get(key), str):
                named[step[key].partition("/")[0]] = None
    if not named or any(name in known or typo_hint(name, known) for name in named):
        return None
    remedy = f"add parties = {to_inline_toml(list(named))}, or extend a scenario that has them"
    return ScenarioError("parties", f"missing; the steps name parties that don't exist; {remedy}")
