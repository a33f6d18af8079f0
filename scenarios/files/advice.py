"""Builds the hint at the end of an error about a data file, which says what option to set.

An example is ``, add ignore = ["Notes"] beside the file``. The user must be able to paste the hint
into the scenario, and TOML allows each key only once. So if the scenario already has ``ignore =
["Id"]``, or an earlier error advised that, the hint is to replace it with ``["Id", "Notes"]``.

A *setting* is the options that would fix one error, such as ``{"ignore": ["Notes"]}``.
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from scenarios.errors import option_advice
from scenarios.syntax.toml_writer import to_inline_toml


class Advice(msgspec.Struct):
    """Writes the hints for one data file, and remembers them so that they agree with each other."""

    given: dict[str, Any] = {}
    """The options that the scenario states."""
    advised: dict[str, Any] = {}
    """The options that the hints so far advise, merged with the entries in ``given``."""
    endings: dict[str, str] = {}
    """The hints so far, by the cause of the error and the advised setting."""

    def ending(self, cause: str, setting: Mapping[str, Any]) -> str:
        """Return the hint that advises ``setting``, to be appended to the error about ``cause``.
        It begins with a comma. If several rows have the same error, all get the same hint."""
        key = f"{cause}: {format_assignments(setting)}"
        if key not in self.endings:
            self.endings[key] = self._new_hint(setting)
        return self.endings[key]

    def _new_hint(self, setting: Mapping[str, Any]) -> str:
        """Write a new hint, and record its options in ``advised``."""
        alone = _extend_setting(self.given, setting)  # right if the user follows only this hint
        together = _extend_setting({**self.given, **self.advised}, setting)  # or all hints so far
        shared = " and ".join(name for name in setting if name in self.advised)
        present = " and ".join(name for name in setting if name in self.given)
        self.advised |= together
        if shared and together != alone:
            text = f", set {format_assignments(together)} in place of the {shared} advised above"
            return f"{text} (without that advice: {format_assignments(alone)})"
        if shared:
            return f", set {format_assignments(alone)} once, as advised above"
        if present:
            return f", set {format_assignments(alone)} in place of the present {present}"
        return option_advice(format_assignments(alone))


def _extend_setting(options: Mapping[str, Any], setting: Mapping[str, Any]) -> dict[str, Any]:
    """Return ``setting``, with each list or table extended by its entries in ``options``."""
    present = {name: options[name] for name in setting if name in options}
    return merge_options(present, with_stated_units(setting, options.get("units", {})))


def with_stated_units(setting: Mapping[str, Any], units: Mapping[str, str]) -> dict[str, Any]:
    """Return ``setting``, with each of its units appended to the one already stated in ``units``.
    For example, a stated "EUR" and an advised "million" give "EUR million"."""
    if "units" not in setting:
        return dict(setting)
    joined = {}
    for key, unit in setting["units"].items():
        both = f"{units.get(key, '')} {unit}".split()
        joined[key] = " ".join(dict.fromkeys(both))
    return {**setting, "units": joined}


def merge_options(options: Mapping[str, Any], more: Mapping[str, Any]) -> dict[str, Any]:
    """Return ``options`` with ``more`` added. Tables and lists are extended, and other values are
    replaced. So is ``header``, because that list names all columns in their order."""
    combined = dict(options)
    for name, value in more.items():
        if isinstance(value, dict):
            combined[name] = combined.get(name, {}) | value
        elif isinstance(value, list) and name != "header":
            combined[name] = tuple(dict.fromkeys((*combined.get(name, ()), *value)))
        else:
            combined[name] = tuple(value) if name == "header" else value
    return combined


def format_assignments(options: Mapping[str, Any]) -> str:
    """Format options as TOML assignments on one line, such as ``skip = 2, sheet = "Bids"``."""
    return to_inline_toml(dict(options))[2:-2]  # without the inline table's "{ " and " }"
