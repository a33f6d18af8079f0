"""Loads and runs scenarios from one list that mixes settings and options of ``chainsim run``.

An option is written as ``"--fault=crash v1"``, and anything else is a ``PATH=VALUE`` setting. The
functions are otherwise those of ``scenarios.loader``, or with the prefix ``api_`` of ``chainsim``.
"""

from collections.abc import Iterable
from typing import Any

import chainsim
from chainsim.api.arguments import changes_of, load_with_warnings
from chainsim.support.change_options import OPTIONS
from chainsim.users_protocols.external import commands
from scenarios import loader
from scenarios.schema import Scenario
from scenarios.syntax.changes import Changes, LoadChange

REPEATED = {"--fault": "faults", "--limit": "limits", "--stage": "stages"}


def arguments(texts: Iterable[str]) -> dict[str, Any]:
    """The keyword arguments of ``chainsim.run`` for these settings and options."""
    given: dict[str, Any] = {"settings": []}
    for text in texts:
        option, _, value = str(text).partition("=")
        if option in REPEATED:
            given.setdefault(REPEATED[option], []).append(value)
        elif option in OPTIONS.by_hand():
            name = option.removeprefix("--")
            given[name] = value if name in LoadChange.__struct_fields__ else int(value)
        else:
            given["settings"].append(text)
    return given


def changes(texts: Iterable[str]) -> Changes:
    return changes_of(**{"protocol": None, "validators": None, **arguments(texts)})


def load(argument: str, overrides: Iterable[str] = (), *rest: Any, **named: Any) -> Scenario:
    return loader.load(argument, changes(overrides), *rest, **named)


def load_text(
    text: str, source: str = "text", overrides: Iterable[str] = (), *rest: Any, **named: Any
) -> Scenario:
    return loader.load_text(text, source, changes(overrides), *rest, **named)


def api_load(scenario: Any, texts: Iterable[str] = ()) -> Scenario:
    with commands.temporary_permissions():
        return load_with_warnings(scenario, changes(texts), None, None, to_run=False)[0]


def api_run(scenario: Any, texts: Iterable[str] = (), **named: Any) -> Any:
    return chainsim.run(scenario, **arguments(texts), **named)
