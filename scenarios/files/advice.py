"""Words the advice to set a data file's option, so that the scenario is valid once it is pasted.

An error about a file may end in ``, add ignore = ["Notes"] beside the file``. TOML allows each key
only once. Advice on a list or table therefore repeats the entries that the scenario has already,
and those that an earlier message about the file advises.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from scenarios.errors import option_advice
from scenarios.syntax.toml_writer import inline


class Advice(msgspec.Struct):
    """The advice on the options of one file."""

    given: dict[str, Any] = {}
    """The options that the scenario states."""
    advised: dict[str, Any] = {}
    """The options of all the advice so far, with the entries that were given."""
    endings: dict[str, str] = {}
    """The wording of the advice so far, by its cause and setting."""

    def ending(self, cause: str, setting: Mapping[str, Any]) -> str:
        """The end of the message about ``cause`` that advises ``setting``. It begins with a comma,
        and stays the same if several rows report the cause."""
        key = f"{cause}: {assignments(setting)}"
        if key not in self.endings:
            self.endings[key] = self._worded(setting)
        return self.endings[key]

    def _worded(self, setting: Mapping[str, Any]) -> str:
        alone = _extended(self.given, setting)
        together = _extended({**self.given, **self.advised}, setting)
        shared = " and ".join(name for name in setting if name in self.advised)
        present = " and ".join(name for name in setting if name in self.given)
        self.advised |= together
        if shared and together != alone:
            text = f", set {assignments(together)} in place of the {shared} advised above"
            return f"{text} (without that advice: {assignments(alone)})"
        if shared:
            return f", set {assignments(alone)} once, as advised above"
        if present:
            return f", set {assignments(alone)} in place of the present {present}"
        return option_advice(assignments(alone))


def _extended(options: Mapping[str, Any], setting: Mapping[str, Any]) -> dict[str, Any]:
    """The options that ``setting`` names, with the entries that they have in ``options``."""
    present = {name: options[name] for name in setting if name in options}
    return merged(present, with_stated_units(setting, options.get("units", {})))


def with_stated_units(setting: Mapping[str, Any], units: Mapping[str, str]) -> dict[str, Any]:
    """Join the ``units`` of a setting with the stated ones: "EUR" and "million" to "EUR
    million"."""
    if "units" not in setting:
        return dict(setting)
    joined = {}
    for key, unit in setting["units"].items():
        both = f"{units.get(key, '')} {unit}".split()
        joined[key] = " ".join(dict.fromkeys(both))
    return {**setting, "units": joined}


def merged(options: Mapping[str, Any], more: Mapping[str, Any]) -> dict[str, Any]:
    """The options with ``more`` added to their tables and arrays."""
    combined = dict(options)
    for name, value in more.items():
        if isinstance(value, dict):
            combined[name] = combined.get(name, {}) | value
        elif isinstance(value, list) and name != "header":
            combined[name] = tuple(dict.fromkeys((*combined.get(name, ()), *value)))
        else:
            combined[name] = tuple(value) if name == "header" else value
    return combined


def assignments(options: Mapping[str, Any]) -> str:
    """Options as they are written inside a TOML table on one line."""
    return inline(dict(options))[2:-2]
