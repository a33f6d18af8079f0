"""Applies *changes by hand* to a scenario: options such as ``--validators`` and ``--fault``, and
commands typed into the dashboard.

Such a change drops the expectations of a shipped scenario; see ``shipped_expectations``.

The options reach the loader among the *overrides* (the ``--set`` values), as ``--validators=10``
and ``--fault=LINE``, so that all code that passes overrides on supports them. A fault's *line* is
its short form, such as "crash v1". The *document* is the parsed TOML file.
"""

from collections.abc import Iterator, Sequence
from itertools import count, cycle, islice
from typing import Any, Final

from msgspec.structs import replace

from scenarios.errors import ScenarioError, quoted
from scenarios.loading.cross_field_rules.fault_budget import budget_problems
from scenarios.loading.reading.shipped_expectations import drop_shipped_expectations
from scenarios.loading.reading.sources import Source
from scenarios.plan.clients import fault_selectors
from scenarios.plan.node_names import NodeNames
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.support.short_lists import join_capped
from scenarios.syntax.changes import Changes, Overrides
from scenarios.syntax.conversion import entries
from scenarios.syntax.overrides import Setting, parse_setting, quote_override
from scenarios.syntax.raw import array_at, tables
from scenarios.syntax.shorthands import node_ids
from scenarios.verbs.spec import Verb
from scenarios.workload.verbs import Verbs

SANDBOX: Final = "sandbox"
"""The shipped market for runs that name no scenario."""

VALIDATORS: Final = "--validators"
FAULT: Final = "--fault"
RATE: Final = "--rate"
DURATION: Final = "--duration"
STAGE: Final = "--stage"
LOAD_OPTIONS: Final = (RATE, DURATION, STAGE)
"""These change the first workload that has a rate; see ``load_options``."""
LIMIT: Final = "--limit"
"""``--limit=TEXT`` adds an expectation."""
TYPED: Final = "--typed"
"""``--typed=`` loads a scenario with the expectations that remain after a typed command."""
SEARCH: Final = "--search"
"""``--search=`` loads a scenario for a search for capacity, which changes one of its settings."""
SWEEP: Final = "--sweep"
"""``--sweep=`` loads a scenario for a sweep, which adds random faults to it."""
LIVE: Final = "--live"
"""``--live=45m`` sets the duration of a watched run. A fault that comes later may extend it."""
DEFAULT_AT: Final = "5s"
"""The time at which an added fault begins, unless its line states one."""


class Note(str):
    """A message that tells the user what an option did. Unlike other messages, it is no warning."""


def changed_by_hand(scenario: Scenario) -> Scenario:
    """The scenario, marked as changed by a typed command."""
    return replace(scenario, expect=replace(scenario.expect, changed_by_hand=True))


def with_options(
    overrides: Sequence[str], sizes: Sequence[str], faults: Sequence[str]
) -> tuple[str, ...]:
    """Inserts ``--validators`` and ``--fault`` among the overrides.

    They come after the last ``--set`` that replaces the validators, the faults or the start date,
    so that they build on its result. A later ``--set`` can then still change what they added.
    """
    added = [f"{FAULT}={line}" for line in faults]
    if len(sizes) == 1:  # for several sizes, the caller makes one run each
        added.insert(0, f"{VALIDATORS}={sizes[0]}")
    place = 0
    for index, override in enumerate(overrides):
        if parse_setting(override).field in ("validators", "faults", "calendar.start"):
            place = index + 1
    return (*overrides[:place], *added, *overrides[place:])


def as_texts(overrides: Overrides) -> tuple[str, ...]:
    """The changes as overrides."""
    changes = Changes.of(overrides)
    load = {RATE: changes.load.rate, DURATION: changes.load.duration}
    load[STAGE] = ",".join(changes.load.stages) or None
    sizes = [] if changes.validators is None else [str(changes.validators)]
    return (
        *(f"{option}={value}" for option, value in load.items() if value is not None),
        *with_options([it.text for it in changes.all_settings()], sizes, changes.faults),
        *(f"{LIMIT}={text}" for text in changes.limits),
    )


def as_option(override: str) -> str:
    """An override as the command line has it."""
    setting = parse_setting(override)
    if setting.path in (VALIDATORS, FAULT, *LOAD_OPTIONS):
        return shell.join((setting.path, setting.value))
    return f"--set {quote_override(override)}"


def example(kind: str) -> str:
    """The options that try a kind of fault in the sandbox."""
    from scenarios.loading.reading.fault_line import EXAMPLES

    option = f'{FAULT} "{kind} {EXAMPLES[kind]}"'
    needs_spare = kind in ("remove-validator", "proactive-recovery")
    return f"{option} {VALIDATORS} 5" if needs_spare else option


class HandChanges:
    """Applies the options to a parsed scenario file, and traces later errors back to them."""

    def __init__(self, document: dict[str, Any]) -> None:
        self._document: Final = document
        self._is_changed = False
        self._kinds: Final[dict[str, str]] = {}
        """The line of each added fault -> its kind."""
        self._removed: list[Any] = []
        """The ids of the validators that ``--validators`` has removed."""
        self.lines: Final[dict[str, str]] = {}
        """The path of each added fault, such as "faults[2]" -> its line."""
        self._limits: Final[dict[str, str]] = {}
        """The path of each added limit -> its text."""
        self.load: Final[dict[str, str]] = {}
        """The values of ``LOAD_OPTIONS``, which apply once the workloads are converted."""
        self.is_live = False
        """Whether ``LIVE`` has set the duration."""
        self.is_search = False
        """Whether the scenario is loaded for a search for capacity."""
        self.notes: Final[list[str]] = []

    def drop_expectations(self, source: Source, settings: Sequence[Setting]) -> None:
        """If one of the overrides changes the run by hand, drop the shipped expectations."""
        fields = [setting.field for setting in settings]
        by_hand = (FAULT, VALIDATORS, *LOAD_OPTIONS, TYPED, SEARCH)
        options = [field for field in fields if field in by_hand]
        if options and drop_shipped_expectations(source, fields):
            cause = "A search" if SEARCH in options else options[0]
            self.notes.append(
                f"{cause} changes the shipped scenario, so its usual results are not required."
            )
        if SWEEP in fields:  # A sweep judges none of the other keys, so this needs no note.
            drop_shipped_expectations(source, fields, ["within"])

    def apply(self, setting: Setting) -> bool:
        """Apply an override and return True if it is one of the options above; else return False.
        Raises ``ScenarioErrors``."""
        option, value = setting.field, setting.value
        if option.startswith((FAULT, "faults[")):  # these need an array of tables
            self.read_fault_lines()
        if option == LIVE:
            self._document["duration"] = value
            self.is_live = True
            return True
        if option == SEARCH:
            self.is_search = True
            return True
        if option == SWEEP:
            return True
        if option == LIMIT:
            self._add_limit(value)
            return True
        if option == FAULT:
            self._add_fault(value)
        elif option == VALIDATORS and value.isdecimal():
            self._resize_validators(int(value))
        elif option in LOAD_OPTIONS:
            self.load[option] = value
        elif option != TYPED:
            return False
        expect = self._document.setdefault("expect", {})
        if isinstance(expect, dict):  # the loader reports anything else
            expect["changed_by_hand"] = True
        self._is_changed = True
        return True

    def _add_limit(self, text: str) -> None:
        expect = self._document.setdefault("expect", {})
        limits = expect.setdefault("metric", []) if isinstance(expect, dict) else None
        if isinstance(limits, list):  # the loader reports anything else
            self._limits[f"expect.metric[{len(limits)}]"] = text
            limits.append(text)

    def read_fault_lines(self) -> None:
        """Parse the faults that the file itself writes as lines. Unlike ``--fault``, these leave
        the expectations in force. Raises ``ScenarioErrors``."""
        if isinstance(self._document.get("faults"), str):
            self._document["faults"] = [self._document["faults"]]
        for index, fault in enumerate(array_at(self._document, "faults")):
            if isinstance(fault, str):
                self._document["faults"][index] = self._read_fault(fault)

    def _add_fault(self, line: str) -> None:
        table = self._read_fault(line)
        self._kinds[line] = table["kind"]
        faults = self._document.setdefault("faults", [])
        if isinstance(faults, list):
            self.lines[f"faults[{len(faults)}]"] = line
            faults.append(table)

    def _read_fault(self, line: str) -> dict[str, Any]:
        """Parse a fault's line. If it adds an unknown validator, add that node to the document."""
        from scenarios.loading.reading.fault_line import fault_table

        validators: list[Any] = [node.get("id") for node in tables(self._document, "validators")]
        # "v3" may be a position among the validators, or the id of a node that a workload admits
        # later. The position must win, so the workloads are left out here.
        names = NodeNames.of_document({**self._document, "workload": []})
        table = names.in_fault(fault_table(line, DEFAULT_AT, validators))
        known = (*node_ids(self._document), "primary", None)
        if table["kind"] == "add-validator" and table.get("node") not in known:
            # Only an observer can become a validator.
            observers = tables(self._document, "observers")
            self._document["observers"] = [*observers, *self._placed([{"id": table["node"]}])]
        return table

    def _resize_validators(self, size: int) -> None:
        """Drop the last validators, or add some. New ones get no role, such as exchange, because
        that would change how many validators the holders of that role control."""
        validators = tables(self._document, "validators")
        parties = tables(self._document, "genesis", "parties")
        taken = [*node_ids(self._document), *(party.get("id") for party in parties)]
        free = (f"v{number}" for number in count(len(validators)) if f"v{number}" not in taken)
        added = self._placed([{"id": id_} for id_ in islice(free, max(0, size - len(validators)))])
        self._document["validators"] = [*validators[:size], *added]
        self._removed = [node.get("id") for node in validators[size:]]
        for verb, nodes in (("adds", added), ("removes", validators[size:])):
            if nodes:
                names = join_capped([str(node.get("id")) for node in nodes], 8)
                self.notes.append(f"{VALIDATORS} {size} {verb} {names}.")

    def _placed(self, nodes: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Put new nodes into the validators' cities in turn."""
        validators = tables(self._document, "validators")
        cities = dict.fromkeys(str(node["city"]) for node in validators if "city" in node)
        for node, city in zip(nodes, cycle(cities)):
            node["city"] = city
        return nodes

    def problems(self, scenario: Scenario) -> Iterator[ScenarioError]:
        """Report the faults and leaders that name a validator which ``--validators`` removed.

        Such a fault would otherwise be accepted, and silently hit the party's client instead.
        """
        lists = {"consensus": scenario.consensus.leaders}
        for path, workload in entries("workload", scenario.workload, Verbs):
            for step, verb in entries(f"{path}.steps", workload.steps, Verb):
                if verb.configure:
                    lists[f"{step}.configure"] = verb.configure.settings.leaders
        for path, leaders in lists.items():
            for index, name in enumerate(leaders or ()):
                if name in self._removed:
                    remedy = "keep more validators, or change the list"
                    message = f'{VALIDATORS} removes "{name}"; {remedy}'
                    yield ScenarioError(f"{path}.leaders[{index}]", message)
        for path, name in fault_selectors(scenario):
            if name in self._removed:
                remedy = "keep more validators"
                if path.partition(".")[0] not in self.lines:
                    remedy += f", or drop the scenario's faults with {as_option('faults=[]')}"
                yield ScenarioError(path, f'{VALIDATORS} removes "{name}"; {remedy}')

    def located(self, errors: list[ScenarioError]) -> Iterator[ScenarioError]:
        """Redirect errors in added faults and limits to their options; a fault gets an example."""
        last = {error.path.partition(".")[0]: error for error in errors}
        for error in errors:
            path, _, field = error.path.partition(".")
            if (text := self._limits.get(f"{path}.{field.partition('.')[0]}")) is not None:
                yield ScenarioError(f"{LIMIT} {quoted(text)}", error.message)
                continue
            if (line := self.lines.get(path)) is None:
                yield error
                continue
            message, kind = error.message, self._kinds[line]
            if error is last[path]:
                message += f" (this works in {SANDBOX}: {example(kind)})"
            yield ScenarioError(f"{FAULT} {quoted(line)} {field}".strip(), message)

    def note_fault_budget(self, scenario: Scenario) -> None:
        """Say if the options have made more validators Byzantine than the protocol tolerates."""
        as_file = replace(scenario, expect=replace(scenario.expect, changed_by_hand=None))
        if self._is_changed and any(budget_problems(as_file)):
            self.notes.append(
                "More validators are Byzantine than the protocol tolerates, so the ledger may fork."
            )
