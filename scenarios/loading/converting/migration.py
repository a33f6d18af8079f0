"""Migrates a scenario of schemas 1 to 5 to the latest schema, by writing in its old defaults.

A *schema* is a version of the file format. Most differences between schemas are defaults, so each
becomes an ordinary setting that the user could have written, and that ``chainsim validate`` prints.
To *state* a value is to write it into the scenario in this way.

No code after the loader knows a file's schema. Only the reading of text, such as that of data
files, still depends on it (``scenarios.tables.meanings``).

A scenario may extend a *base* of another schema, which may extend a deeper one. A workload or step
gets the defaults of the file in which it is written. Settings of the whole scenario get those of
the *outermost* file, which the user named. ``ShortForms`` has expanded abbreviations such as the
top-level ``steps``, and knows where each workload was written.

The loader calls the public methods of ``Migration`` in their order here. The first two change the
parsed TOML (the *document*), because the conversion of times and amounts needs their values.
"""

import tomllib
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from typing import Any, Final

from msgspec.structs import replace

from scenarios.errors import ScenarioErrors
from scenarios.loading.converting import old_genesis
from scenarios.loading.converting.day_guess import SHORT_DAY, DayGuess
from scenarios.loading.converting.short_forms import ShortForms
from scenarios.loading.reading.phase import Read
from scenarios.loading.reading.saved_by import STEADY_KINDS
from scenarios.loading.reading.sources import Source
from scenarios.loading.user_notation.default_times import DAILY
from scenarios.schema import Scenario
from scenarios.support.data_files import shipped_text
from scenarios.syntax.raw import Raw, table_at, tables_with_paths
from scenarios.tables.meanings import LATEST_SCHEMA, Meanings
from scenarios.values.units import CLOCK_DAY_US, UnitError, parse_duration, show_duration

LoadBase = Callable[[Source], Scenario]
"""Loads a base as a scenario of its own. Raises ``ScenarioErrors``."""

_FIRST_DAY_START: Final = "500ms"
_SWEEP_BASES: Final = ("explore-base", "explore-money", "explore-twins")
"""The shipped scenarios whose name implied a table ``[explore]`` under schema 1."""


class Migration:
    """States the old defaults of one document, and remembers what it has stated."""

    def __init__(self, read: Read, short: ShortForms) -> None:
        self._read: Final = read
        self._short: Final = short
        self.schema: Final = Meanings.of(read.document).version
        """The schema of the outermost file."""
        self.settings: Final[dict[str, Any]] = {}
        """The path of each stated value, as the user would write it -> that value."""

    def state_days(self, guess: DayGuess, load_base: LoadBase) -> None:
        """State the length of a day, and the start of the first one."""
        document = self._read.document
        for path, workload in tables_with_paths(document, "workload"):
            if workload.get("kind") in DAILY and self._schema_at(path) < 6:
                self._state(workload, path, "start", _FIRST_DAY_START)
        calendar = table_at(document, "calendar")
        if not isinstance(document.get("calendar", calendar), dict):
            return  # Conversion reports it.
        if "day" not in calendar and (day := self._default_day(calendar, guess, load_base)):
            document["calendar"] = calendar
            self._state(calendar, "calendar", "day", day)
        if self.schema < 3 and _has_real_days(document):
            document["calendar"] = calendar
            self._state(calendar, "calendar", "skip_closed_days", value=True)

    def state_business(self) -> None:
        """State the defaults of the run and its workloads, including those from data files."""
        document = self._read.document
        if self.schema < 6:
            self._state(document, "", "ends_with_work", value=True)
        if self.schema < 2 and document.get("name") in _SWEEP_BASES:
            shipped = tomllib.loads(shipped_text(document["name"]), parse_float=Decimal)
            self._state(document, "", "explore", shipped["explore"])
        # Transfers are ordered by default only if the clock runs through whole weeks.
        skips_days = table_at(document, "calendar").get("skip_closed_days")
        has_real_weeks = _has_real_days(document) and not skips_days
        for path, workload in tables_with_paths(document, "workload"):
            schema = self._schema_at(path)
            if workload.get("kind") in STEADY_KINDS and (schema < 6 or self._is_stored(path)):
                self._state(workload, path, "arrivals", "even")
            if workload.get("kind") == "transfers" and has_real_weeks and schema < 4:
                self._state(workload, path, "ordered", value=False)
            if schema < 6 and "country" not in table_at(document, "genesis"):
                self._register_in_pakistan(workload, path)
            if workload.get("kind") == "script" and self.schema < 6:
                expect = document.setdefault("expect", {})
                if isinstance(expect, dict):  # Conversion reports anything else.
                    self._state(expect, "expect", "refusals", "report")

    def with_rules_and_accounts(self, scenario: Scenario) -> Scenario:
        """State the ledger's rules, and the holders that get no account. The scenario is freshly
        converted, and may have errors."""
        scenario = replace(scenario, schema=LATEST_SCHEMA)
        if self.schema < 6 and not self._read.request.is_new_network:
            scenario = old_genesis.with_rules_version(scenario, self.schema, self.settings)
        # The latest schema implies more accounts. A file or base of that schema may need them, so
        # they are withheld only if all files are older.
        if self._read.newest_schema < 6:
            has_verbs = self._short.has_verbs
            scenario = old_genesis.without_new_accounts(scenario, has_verbs, self.settings)
        return scenario

    def with_cities_and_market(self, scenario: Scenario) -> Scenario:
        """State the defaults that follow from a complete genesis, whose fields have no errors."""
        if self.schema < 4:
            scenario = old_genesis.with_cities(scenario, self.settings)
        if self.schema < 3:
            scenario = old_genesis.with_pakistans_market(scenario, self.settings)
        return scenario

    def _default_day(self, calendar: Raw, guess: DayGuess, load_base: LoadBase) -> str:
        """The value for a missing ``calendar.day``; empty if the latest schema's default applies.

        The times in a base assume the base's days, so the deepest base decides.
        """
        base = self._read.source.defaulting("calendar.day")
        if self._read.meanings_of(base).version == LATEST_SCHEMA:
            return ""
        if self.schema == LATEST_SCHEMA:
            with suppress(ScenarioErrors):  # If the base is invalid by itself, guess below.
                return show_duration(load_base(base).calendar.day)
        return guess.day_for_verbs(calendar) if self._short.days_implied_by else SHORT_DAY

    def _register_in_pakistan(self, workload: Raw, path: str) -> None:
        if workload.get("kind") == "onboarding" and workload.get("clients"):
            self._state(workload, path, "country", "PK")
        for place, step in tables_with_paths(workload, "steps", f"{path}."):
            if step.get("tx") == "PARTY_REGISTER" and isinstance(step.get("body"), dict):
                self._state(step["body"], f"{place}.body", "country", "PK")

    def _is_stored(self, path: str) -> bool:
        """Whether the workload at ``path`` is from a past run's copy of its scenario. Such a copy
        states every default of its release, even if no summary names that release."""
        is_in_file = self._read.origin(self._short.written_path(path)) is not None
        return self._read.request.is_stored and is_in_file

    def _schema_at(self, path: str) -> int:
        """The schema of the file that states the workload at ``path``."""
        written = self._short.written_path(path)
        # The loader adds a workload of business days if steps need them. That workload has the
        # schema of the file with those steps.
        if written == "steps":
            written = self._short.days_implied_by or written
        return self._read.meanings_at(written).version

    def _state(self, table: Raw, path: str, key: str, value: object) -> None:
        """Give ``key`` a value in the table at ``path``, unless it has one."""
        if key not in table:
            table[key] = value
            written = self._short.written_path(path)
            # An implied workload has no path in the user's file, so report its whole table.
            if written == "steps":
                self.settings["one more workload"] = table
            else:
                self.settings[f"{written}.{key}" if path else key] = value


def _has_real_days(document: Raw) -> bool:
    """Whether a day takes 24 hours, which is the latest schema's default."""
    try:
        return parse_duration(table_at(document, "calendar").get("day", "24h")) == CLOCK_DAY_US
    except UnitError:  # Conversion reports it.
        return False
