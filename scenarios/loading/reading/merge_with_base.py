"""Merges a scenario file over the one that it ``extends``.

The extending file is the *variant*, and the other its *base*. Both are parsed TOML *documents*. A
*path* such as ``validators[2].city`` names a value in a document. In names, ``own`` always means
the variant's. The merge remembers where each value came from, so that an error can name its file.
"""

import re
from typing import Any, Final

from scenarios.errors import ScenarioError, did_you_mean, is_mistyped, join
from scenarios.support import shell
from scenarios.support.paths import is_file_path
from scenarios.syntax.similar_names import differ_by_label
from scenarios.syntax.toml_remedies import WHOLE_ARRAY

BY_ID: Final = (
    "validators", "observers", "genesis.parties", "genesis.accounts", "genesis.crowds",
    "genesis.series", "genesis.assets",
)  # fmt: skip
"""The arrays whose entries are merged by their ``id``."""

_ENTRY: Final = re.compile(r"[^\[]+\[[0-9]+\]")


class Extension:
    """The merge of one variant over its base.

    Tables are merged key by key, and the arrays in ``BY_ID`` entry by entry. Any other value of the
    variant replaces that of the base, and so do the values at the paths in ``replaced``.
    """

    def __init__(self, replaced: list[str]) -> None:
        self._replaced: Final = replaced
        self._inherited: Final[set[str]] = set()
        """The paths of the base that the merge has visited, to detect typos in ``replaced``."""
        self.errors: Final[list[ScenarioError]] = []
        self.misspelt_ids: Final[dict[str, tuple[str, str]]] = {}
        """Merged path -> (an id that the variant adds, the base's id that it may misspell)."""
        self._own: Final[set[str]] = set(replaced)
        """The paths in the merged document whose values take nothing from the base."""
        self._entries: Final[dict[str, str]] = {}
        """For entries merged by id: merged path -> path in the variant, or "" if it has none."""

    def inherits(self, path: str) -> bool:
        """Whether the value at a path of the merged document can come from the base."""
        ends = (match.start() for match in re.finditer(r"[.\[]|$", path))
        return not any(path[:end] in self._own for end in ends)

    def own_path(self, path: str) -> str:
        """Translate a path of the merged document to the variant, where an entry may have another
        index. Return "" for a path into an entry that only the base has."""
        entry = _ENTRY.match(path)
        own = self._entries.get(entry[0]) if entry else None
        if entry is None or own is None:
            return path
        return own + path[entry.end() :] if own else ""

    def merged(self, base: dict[str, Any], own: dict[str, Any]) -> dict[str, Any]:
        """The merged document. Problems are added to ``errors``."""
        document = self._merge_tables(base, own, "")
        for path in self._replaced:
            if path not in self._inherited:
                text = f'"{path}" is not in the base{did_you_mean(path, self._inherited)}'
                self.errors.append(ScenarioError("replace", text))
        return document

    def _merge_tables(self, base: dict[str, Any], own: dict[str, Any], path: str) -> dict[str, Any]:
        table: dict[str, Any] = {}
        for key in base | own:
            place = join(path, key)
            if key in base:
                self._inherited.add(place)
            if key not in base or place in self._replaced:
                if key in own:
                    table[key] = own[key]
            else:
                is_merged = key in own or isinstance(base[key], dict)
                table[key] = (
                    self._merge_values(base[key], own.get(key, {}), place)
                    if is_merged
                    else base[key]
                )
        return table

    def _merge_values(self, base: Any, own: Any, path: str) -> Any:
        if is_file_path(base) and isinstance(own, dict) and "file" not in own:
            base = {"file": base}  # the variant gives options for the base's data file
        if isinstance(base, dict) and isinstance(own, dict):
            # Tables of different kinds, or for different files, have nothing in common to merge.
            if all(own.get(key, base.get(key)) == base.get(key) for key in ("kind", "file")):
                return self._merge_tables(base, own, path)
        elif path in BY_ID and own and _has_ids(base) and _has_ids(own):
            return self._merge_by_id(base, own, path)
        elif isinstance(base, list) and _changes_entries(own, path):
            remedy = f"{WHOLE_ARRAY}, which replaces that of the base"
            if path in BY_ID:
                remedy = f'name the entry by its id, like {path} = [{{ id = "ID", KEY = VALUE }}]'
            override = shell.quote(f"{path}[0].KEY=VALUE")
            self.errors.append(ScenarioError(path, f"{remedy}, or use --set {override}"))
        self._own.add(path)
        return own

    def _merge_by_id(self, base: list[Any], own: list[Any], path: str) -> list[Any]:
        """Merge two arrays of tables by ``id``. The base's order is kept, and new ids follow."""
        entries = {entry["id"]: entry for entry in base}
        unchanged = [
            entry["id"] for entry in own if entry.items() <= entries.get(entry["id"], {}).items()
        ]
        # A variant that repeats some entries unchanged and omits others probably expects the
        # omitted ones to disappear. They would stay, so report that.
        if unchanged and entries.keys() - {entry["id"] for entry in own}:
            text = f'"{unchanged[0]}" changes nothing, and the other entries stay; list only '
            text += f'changes, or add replace = ["{path}"] to have just these'
            self.errors.append(ScenarioError(path, text))
        changes = {entry["id"]: index for index, entry in enumerate(own)}
        untouched = [id_ for id_ in entries if id_ not in changes]
        merged = []
        for index, id_ in enumerate(entries | changes):
            place = f"{path}[{index}]"
            self._entries[place] = f"{path}[{changes[id_]}]" if id_ in changes else ""
            change = own[changes[id_]] if id_ in changes else {}
            if id_ not in entries and (meant := _misspelt_id(id_, untouched)):
                self.misspelt_ids[f"{place}.id"] = (id_, meant)
            merged.append(self._merge_tables(entries.get(id_, {}), change, place))
        return merged


def _changes_entries(value: Any, path: str) -> bool:
    """Whether a variant wrongly tries to change single entries of an array that is replaced as a
    whole: by index, as in ``faults.0``, or with entries that lack their ``kind``."""
    if isinstance(value, dict):
        return any(key.isdecimal() for key in value)
    is_tagged = path in ("faults", "workload") and isinstance(value, list)
    return is_tagged and any(isinstance(entry, dict) and "kind" not in entry for entry in value)


def _misspelt_id(new: str, ids: list[str]) -> str | None:
    """The one of ``ids`` of which ``new`` is probably a misspelling."""
    return next(
        (id_ for id_ in ids if is_mistyped(new, id_) and not differ_by_label(id_, new)), None
    )


def _has_ids(value: Any) -> bool:
    """Whether a value is an array of tables with distinct ids."""
    tables = value if isinstance(value, list) else [None]
    ids = [table.get("id") if isinstance(table, dict) else None for table in tables]
    return all(isinstance(id_, str) for id_ in ids) and len(set(ids)) == len(ids)
