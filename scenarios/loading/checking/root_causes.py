"""Replaces many confusing errors by their one cause, if a scenario file fails to state its market.

The *market* is the scenario's parties and assets. A file without ``extends``, ``parties`` or
``genesis`` gets a small built-in market. If the author forgot or misspelt one of those fields, each
step would get an error about that market's parties and currency, which the author has never heard
of. The *document* is the file's parsed TOML.
"""

from collections.abc import Sequence
from typing import Final

from scenarios.errors import ScenarioError, typo_hint
from scenarios.loading.reading.phase import is_within
from scenarios.market.raw_genesis import RawGenesis
from scenarios.syntax.raw import Raw, steps_with_paths
from scenarios.syntax.shorthands import node_ids
from scenarios.syntax.toml_writer import to_inline_toml

_MARKET_FIELDS: Final = ("extends", "parties", "genesis")
_SYMPTOMS: Final = ("workload", "duration")
"""The fields whose errors may be mere consequences of the missing market."""


def with_root_cause(errors: Sequence[ScenarioError], document: Raw) -> list[ScenarioError]:
    """Return the errors to report. If the file lacks its market, an error that says so comes first,
    and replaces the errors in the ``_SYMPTOMS`` fields."""
    cause = _misspelt_field(errors, document) or _missing_parties(document)
    if cause is None:
        return list(errors)
    return [cause, *(error for error in errors if not is_within(error.path, _SYMPTOMS))]


def _misspelt_field(errors: Sequence[ScenarioError], document: Raw) -> ScenarioError | None:
    """The error about a top-level key that is a misspelling of one of the ``_MARKET_FIELDS``."""
    misspelt = [key for key in document.keys() - _MARKET_FIELDS if typo_hint(key, _MARKET_FIELDS)]
    return next((error for error in errors if error.path in misspelt), None)


def _missing_parties(document: Raw) -> ScenarioError | None:
    """An error if the file has no genesis, and none of the parties in its steps exists."""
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
