"""Merges a scenario document over the one that it ``extends``."""

from __future__ import annotations

from typing import Any, Final

from scenarios.errors import ScenarioError, did_you_mean, join

BY_ID: Final = (
    "validators", "observers", "genesis.parties", "genesis.accounts", "genesis.crowds",
    "genesis.series", "genesis.assets",
)  # fmt: skip
"""The arrays whose entries are merged by their ``id``."""


class Extension:
    """Merges tables key by key, and the arrays ``BY_ID`` entry by entry. Any other value replaces
    that of the base, and so do the paths in ``replaced``."""

    def __init__(self, replaced: list[str]) -> None:
        self._replaced: Final = replaced
        self._inherited: Final[set[str]] = set()
        self.errors: Final[list[ScenarioError]] = []
        self.mixed: Final[list[str]] = []
        """The arrays that mix entries of base and extension, which changes their indexes."""

    def merged(self, base: dict[str, Any], own: dict[str, Any]) -> dict[str, Any]:
        """The merged document. Problems are added to ``errors``."""
        document = self._table(base, own, "")
        for path in self._replaced:
            if path not in self._inherited:
                text = f'"{path}" is not in the base{did_you_mean(path, self._inherited)}'
                self.errors.append(ScenarioError("replace", text))
        return document

    def _table(self, base: dict[str, Any], own: dict[str, Any], path: str) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for key in base | own:
            place = join(path, key)
            self._inherited.update([place] if key in base else ())
            if key not in base or place in self._replaced:
                found |= {key: own[key]} if key in own else {}
            else:
                unchanged = {} if isinstance(base[key], dict) else base[key]
                found[key] = self._value(base[key], own.get(key, unchanged), place)
        return found

    def _value(self, base: Any, own: Any, path: str) -> Any:
        if isinstance(base, dict) and isinstance(own, dict):
            is_other = any(key in own and own[key] != base.get(key) for key in ("kind", "file"))
            return own if is_other else self._table(base, own, path)
        if path not in BY_ID or own is base or not own or not (_has_ids(base) and _has_ids(own)):
            return own
        entries = {it["id"]: it for it in base}
        unchanged = [it["id"] for it in own if it.items() <= entries.get(it["id"], {}).items()]
        if unchanged and entries.keys() - {it["id"] for it in own}:
            text = f'"{unchanged[0]}" changes nothing, and the other entries stay; list only '
            text += f'changes, or add replace = ["{path}"] to have just these'
            self.errors.append(ScenarioError(path, text))
        self.mixed.append(path)
        added = []
        for entry in own:
            if entry["id"] in entries:
                entries[entry["id"]] = self._table(entries[entry["id"]], entry, f"{path}[]")
            else:
                added.append(entry)
        return [*entries.values(), *added]


def _has_ids(value: Any) -> bool:
    """Whether a value is an array of tables with distinct ids."""
    tables = value if isinstance(value, list) else [None]
    ids = [it.get("id") if isinstance(it, dict) else None for it in tables]
    return all(isinstance(it, str) for it in ids) and len(set(ids)) == len(ids)
