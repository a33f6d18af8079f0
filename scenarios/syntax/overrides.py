"""``--set PATH=VALUE``: changes a scenario's parsed TOML (the *document*) before it is checked.

A path is made of names and indexes: ``network.loss``, ``faults[0].at``. A name with other
characters is quoted: ``reliability.owners."A Group".mttr``. VALUE is read as TOML (``5``, ``true``,
``["a"]``, ``"text"``), and where it isn't TOML it is a string (``3s``).
The target need not exist in the file; unknown fields are reported by the validation that follows.
"""

import re
import tomllib
from collections.abc import Iterable
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final, NamedTuple

from scenarios.errors import ScenarioError, quoted, toml_type_name
from scenarios.support import shell

_STEP: Final = re.compile(r"""(?:^|\.)(?:([A-Za-z0-9_-]+)|"([^"]+)"|'([^']+)')|\[([0-9]{1,9})\]""")
"""One step of a path: a bare or quoted name after a dot, or an index in brackets."""
_NEEDLESS_QUOTES: Final = re.compile(r"""(["'])([A-Za-z0-9_-]+)\1""")
_SURROGATE: Final = re.compile(r"[\ud800-\udfff]")
"""Matches the characters that stand for an argument's undecodable bytes (PEP 383)."""

Step = str | int


class Setting(NamedTuple):
    """``PATH=VALUE`` as it was written, and its two parts without the spaces around them."""

    text: str
    path: str
    value: str
    field: str
    """The path without needless quotes, to compare with the name of a field."""


def parse_setting(text: str) -> Setting:
    """Split a setting. ``apply`` reports one that is malformed."""
    path, _, value = (part.strip() for part in text.partition("="))
    return setting_of(path, value)._replace(text=text)


@lru_cache(4096)  # The runs of a study then share their equal settings.
def setting_of(path: str, value: str) -> Setting:
    """The setting that gives ``path`` a value, which is written as for ``--set``."""
    field = _NEEDLESS_QUOTES.sub(r"\2", path.strip()).removeprefix(".")
    return Setting(f"{path}={value}", path.strip(), value.strip(), field)


def parse_path(path: str) -> tuple[Step, ...] | None:
    """``"faults[0].at"`` as ``("faults", 0, "at")``; None if it isn't a path."""
    steps: list[Step] = []
    position = 0
    while position < len(path):
        match = _STEP.match(path, position)
        if match is None:
            return None
        name = match[1] or match[2] or match[3]
        steps.append(name or int(match[4]))
        position = match.end()
    return tuple(steps) if steps and isinstance(steps[0], str) else None


def parse_value(text: str) -> Any:
    """Parse an override's value as TOML, falling back to a plain string."""
    try:
        document = tomllib.loads(f"value = {text}", parse_float=Decimal)
    except ValueError, ArithmeticError, RecursionError:
        return text
    return document["value"] if len(document) == 1 else text


def quote_override(override: str) -> str:
    """Quote an override for a printed command. PowerShell 5 drops the double quotes inside an
    argument, so Windows gets TOML's single quotes wherever they mean the same."""
    if shell.dialect() != "posix":
        respelled = override.replace('"', "'")
        if _parse_override(respelled) == _parse_override(override):
            override = respelled
    return shell.quote(override)


def _parse_override(override: str) -> tuple[tuple[Step, ...] | None, Any]:
    setting = parse_setting(override)
    return parse_path(setting.path), parse_value(setting.value)


def split_values(text: str) -> list[str]:
    """Splits ``text`` at the commas outside quotes and brackets."""
    values, depth, quote, start = [], 0, "", 0
    for place, letter in enumerate(text):
        if quote:
            quote = "" if letter == quote else quote
        elif letter in "\"'":
            quote = letter
        elif letter in "[{":
            depth += 1
        elif letter in "]}":
            depth -= 1
        elif letter == "," and not depth:
            values.append(text[start:place])
            start = place + 1
    return [value for value in (*values, text[start:]) if value]


def apply(document: dict[str, Any], settings: Iterable[Setting]) -> list[ScenarioError]:
    """Apply ``PATH=VALUE`` overrides to ``document`` in order; return the errors."""
    errors = []
    for setting in settings:
        steps = parse_path(setting.path)
        if "=" not in setting.text or steps is None:
            message = f'expected PATH=VALUE, like "faults[0].at=3s", got "{setting.text}"'
            errors.append(ScenarioError("--set", message))
            continue
        value = parse_value(setting.value)
        if steps[:-1] == ("contracts",) and isinstance(value, str):
            steps = (*steps, "code")  # The short form of a contract leaves its settings alone.
        problem = _set_at_path(document, steps, value)
        if problem:
            errors.append(ScenarioError(setting.path, f"{problem} (--set {setting.text})"))
    return errors


def undecodable(document: dict[str, Any], given: Iterable[tuple[str, str]]) -> list[ScenarioError]:
    """The errors for the ``given`` (option, text) pairs that put undecodable bytes into
    ``document``. A data file's name may have such bytes, so call this after files are read."""
    suspects = [(option, text) for option, text in given if _SURROGATE.search(text)]
    if not suspects or not _has_surrogate(document):
        return []
    remedy = "write it in UTF-8, or put the value into the scenario"
    return [
        ScenarioError(option, f"{quoted(text)} has bytes that are not UTF-8; {remedy}")
        for option, text in suspects
    ]


def _has_surrogate(value: Any) -> bool:
    if isinstance(value, dict):
        return any(map(_has_surrogate, (*value, *value.values())))
    if isinstance(value, list):
        return any(map(_has_surrogate, value))
    return isinstance(value, str) and bool(_SURROGATE.search(value))


def _set_at_path(document: dict[str, Any], steps: tuple[Step, ...], value: Any) -> str:
    """Set the value at a path, creating missing tables; return an error message or ""."""
    container: Any = document
    for step, following in zip(steps, (*steps[1:], None), strict=True):
        problem = _step_problem(container, step)
        if problem:
            return problem
        if following is None:
            container[step] = value
        elif isinstance(container, dict) and step not in container:
            if isinstance(following, int):
                return f"there is no {step}[{following}]: the file has no {step}"
            container[step] = {}
        container = container[step]
    return ""


def _step_problem(here: Any, step: Step) -> str:
    if isinstance(step, int):
        if not isinstance(here, list):
            return (
                f"the index [{step}] applies to an array, but the value is {toml_type_name(here)}"
            )
        if step >= len(here):
            has = f"0 to {len(here) - 1}" if here else "none at all"
            return f"there is no [{step}]: the file has {has}"
    elif not isinstance(here, dict):
        return f"the key {step} applies to a table, but the value is {toml_type_name(here)}"
    return ""
