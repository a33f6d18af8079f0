"""The first phase of loading a scenario; ``read_file`` is its entry point.

It parses the file, merges it over its *bases* (the files that it ``extends``), and applies the
caller's ``Changes``, whose settings are also called *overrides*. The result is unvalidated TOML.
"""

from collections.abc import Iterable
from copy import deepcopy
from pathlib import Path

import msgspec

from scenarios.errors import ScenarioError
from scenarios.files.summary import Report
from scenarios.loading.reading.applied_changes import AppliedChanges
from scenarios.loading.reading.overridden import lost_city_warnings
from scenarios.loading.reading.saved_by import states_defaults
from scenarios.loading.reading.sources import Source
from scenarios.syntax import shorthands
from scenarios.syntax.changes import Changes, Purpose
from scenarios.syntax.overrides import Setting, apply
from scenarios.syntax.raw import Raw, table_at
from scenarios.tables.meanings import Meanings, Schema


class LoadRequest(msgspec.Struct, frozen=True):
    """The arguments of ``scenarios.loader.load_text``, which all phases can consult."""

    text: str
    name: str
    changes: Changes
    purpose: Purpose
    folder: Path
    report: Report | None
    """Receives warnings, and a summary of each data file."""
    is_stored: bool
    """Whether the file is a past run's copy, which must open even if a new run would be refused."""
    runs_to_end: bool
    """Whether the caller will simulate the whole duration, which must then not be too long."""
    is_new_network: bool = False
    """Whether real nodes will start a chain from it, so that no schema's default lowers the version
    of the ledger's rules."""
    assumed_schema: Schema | None = None
    """The schema with which to try the files that state none, in order to explain their errors."""


class Read(msgspec.Struct, frozen=True):
    """The result of this phase: a file merged over its bases, and changed by the overrides."""

    request: LoadRequest
    source: Source
    applied: AppliedChanges
    """What the changes have added to the document, and the notes about them."""
    lost_cities: tuple[str, ...]
    """The warnings about overrides that discarded the validators' cities."""
    errors: tuple[ScenarioError, ...]
    file_consensus: Raw
    """The table ``[consensus]`` before the overrides."""

    @property
    def document(self) -> Raw:
        """The file's tables, which the later phases rewrite in place."""
        return self.source.document

    @property
    def overridden(self) -> list[str]:
        """The paths that the overrides set."""
        return [setting.field for setting in self.request.changes.all_settings()]

    def origin(self, path: str) -> Source | None:
        """The file that states the value at ``path``; None if an override does."""
        return None if is_within(path, self.overridden) else self.source.defining(path)

    def is_changed_at(self, path: str) -> bool:
        """Whether an override sets the value at ``path``, or a part of it. The user then answers
        for that value, even in a file that chainsim saved or ships."""
        fields = self.overridden
        return is_within(path, fields) or any(is_within(field, [path]) for field in fields)

    def meanings_of(self, source: Source | None) -> Meanings:
        """The schema's flags for a file's values. A base keeps its own schema. An override (None)
        has that of the outermost file, and can change it."""
        return source.meanings if source and source.depth else Meanings.of(self.document)

    def meanings_at(self, path: str) -> Meanings:
        """The flags of the schema under which the value at ``path`` is read."""
        return self.meanings_of(self.origin(path) if self.source.bases() else None)

    @property
    def newest_schema(self) -> Schema:
        """The highest schema among the file and its bases."""
        return max(self.meanings_of(file).version for file in (self.source, *self.source.bases()))


def read_file(request: LoadRequest) -> Read:
    """Parse a file and apply its overrides. Raises ``ScenarioErrors`` if the text, a base, or a
    fault in one-line notation can't be parsed."""
    source = Source(
        request.text, request.name, request.folder, assumed_schema=request.assumed_schema
    )
    document = source.document
    file_consensus = deepcopy(table_at(document, "consensus"))
    applied = AppliedChanges(document, request.changes, request.purpose)
    applied.prepare(source)
    errors: list[ScenarioError] = []
    lost_cities: list[str] = []

    def apply_each(settings: Iterable[Setting]) -> None:
        for setting in settings:
            lost_cities.extend(lost_city_warnings(document, setting))
            if setting.field.startswith("faults["):  # this needs an array of tables
                applied.read_fault_lines()
            errors.extend(apply(document, [setting]))
            # Expand at once, so that a later setting can change a part of ``validators=7``.
            shorthands.expand_validators(document)
            shorthands.expand_latency(document)
            shorthands.expand_contracts(document)

    early, late = request.changes.early_and_late_settings()
    apply_each(early)
    applied.add()
    apply_each(late)
    applied.read_fault_lines()
    read = Read(request, source, applied, tuple(lost_cities), tuple(errors), file_consensus)
    _note_stated_recovery(read)
    return read


def _note_stated_recovery(read: Read) -> None:
    """Mark an ``expect.liveness = "recovers"`` that the author wrote. A full copy of a scenario
    states every default too, and has its own mark."""
    expect = table_at(read.document, "expect")
    if expect.get("liveness") == "recovers":
        origin = read.origin("expect.liveness")
        if origin is None or not states_defaults(origin.text):
            expect["states_recovery"] = True


def is_within(path: str, parents: Iterable[str]) -> bool:
    """Whether ``path`` equals one of the ``parents`` or lies below it."""
    return any(
        path == parent or path.startswith((f"{parent}.", f"{parent}[")) for parent in parents
    )
