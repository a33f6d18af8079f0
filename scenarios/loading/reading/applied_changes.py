"""Applies the validators, faults and limits of a ``Changes`` to the *document*, the parsed file.

A *change by hand* is one of validators, faults or load, or a command typed into the dashboard. It
drops the expectations of a shipped scenario; see ``shipped_expectations``. A fault's *line* is its
short form, such as "crash v1".
"""

from collections.abc import Iterator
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
from scenarios.support.short_lists import join_capped
from scenarios.syntax.changes import SANDBOX, Changes, Purpose, Wording
from scenarios.syntax.conversion import entries
from scenarios.syntax.overrides import quote_override
from scenarios.syntax.raw import array_at, tables
from scenarios.syntax.shorthands import node_ids
from scenarios.verbs.spec import Verb
from scenarios.workload.verbs import Verbs

LIVE_DURATION: Final = "45m"
"""The duration of a run that is loaded to be watched. A fault that comes later may extend it."""
DEFAULT_AT: Final = "5s"
"""The time at which an added fault begins, unless its line states one."""


class Note(str):
    """A message that tells the user what an option did. Unlike other messages, it is no warning."""


def changed_by_hand(scenario: Scenario) -> Scenario:
    """The scenario, marked as changed by a typed command."""
    return replace(scenario, expect=replace(scenario.expect, changed_by_hand=True))


def example(kind: str, wording: Wording) -> str:
    """The options that try a kind of fault in the sandbox."""
    from scenarios.loading.reading.fault_line import EXAMPLES

    fields = EXAMPLES[kind].replace('"', '\\"')
    option = f'{wording.fault} "{kind} {fields}"'
    needs_spare = kind in ("remove-validator", "proactive-recovery")
    return f"{option} {wording.validators} 5" if needs_spare else option


class AppliedChanges:
    """Applies changes to a parsed scenario file, and traces later errors back to them."""

    def __init__(self, document: dict[str, Any], changes: Changes, purpose: Purpose) -> None:
        self._document: Final = document
        self._changes: Final = changes
        self.purpose: Final = purpose
        self.load: Final = changes.load
        """The change of the load, which applies once the workloads are converted."""
        self.wording: Final = changes.wording
        self._kinds: Final[dict[str, str]] = {}
        """The line of each added fault -> its kind."""
        self._removed: list[Any] = []
        """The ids of the validators that a smaller number of them has removed."""
        self.lines: Final[dict[str, str]] = {}
        """The path of each added fault, such as "faults[2]" -> its line."""
        self._limits: Final[dict[str, str]] = {}
        """The path of each added limit -> its text."""
        self.notes: Final[list[str]] = []

    def _change_by_hand(self) -> str | None:
        """The user's name for the first change by hand; None if there is none."""
        if self._changes.load.stages:  # They replace a rate and a duration.
            return self.wording.stage
        for name, _ in self._changes.named_texts():
            if name in self.wording.by_hand():
                return name
        return "A typed command" if Purpose.TYPED in self.purpose else None

    def prepare(self, source: Source) -> None:
        """Make the changes that come before the settings, which can therefore undo them."""
        fields = [setting.field for setting in self._changes.settings]
        cause = "A search" if Purpose.SEARCH in self.purpose else self._change_by_hand()
        if cause and drop_shipped_expectations(source, fields):
            self.notes.append(
                f"{cause} changes the shipped scenario, so its usual results are not required."
            )
        if Purpose.SWEEP in self.purpose:  # It judges no other key, so this needs no note.
            drop_shipped_expectations(source, fields, ["within"])
        if Purpose.LIVE in self.purpose:
            self._document["duration"] = LIVE_DURATION

    def add(self) -> None:
        """Apply the number of validators, the faults and the limits. Raises ``ScenarioErrors``."""
        if self._changes.validators is not None:
            self._resize_validators(self._changes.validators)
        for line in self._changes.faults:
            self._add_fault(line)
        for text in self._changes.limits:
            self._add_limit(text)
        if self._change_by_hand():
            expect = self._document.setdefault("expect", {})
            if isinstance(expect, dict):  # the loader reports anything else
                expect["changed_by_hand"] = True

    def _add_limit(self, text: str) -> None:
        expect = self._document.setdefault("expect", {})
        limits = expect.setdefault("metric", []) if isinstance(expect, dict) else None
        if isinstance(limits, list):  # the loader reports anything else
            self._limits[f"expect.metric[{len(limits)}]"] = text
            limits.append(text)

    def read_fault_lines(self) -> None:
        """Parse the faults that the file itself writes as lines. Unlike added ones, these leave
        the expectations in force. Raises ``ScenarioErrors``."""
        if isinstance(self._document.get("faults"), str):
            self._document["faults"] = [self._document["faults"]]
        for index, fault in enumerate(array_at(self._document, "faults")):
            if isinstance(fault, str):
                self._document["faults"][index] = self._read_fault(fault)

    def _add_fault(self, line: str) -> None:
        self.read_fault_lines()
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
                self.notes.append(f"{self.wording.validators} {size} {verb} {names}.")

    def _placed(self, nodes: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Put new nodes into the validators' cities in turn."""
        validators = tables(self._document, "validators")
        cities = dict.fromkeys(str(node["city"]) for node in validators if "city" in node)
        for node, city in zip(nodes, cycle(cities)):
            node["city"] = city
        return nodes

    def problems(self, scenario: Scenario) -> Iterator[ScenarioError]:
        """Report the faults and leaders that name a validator which was removed.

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
                    message = f'{self.wording.validators} removes "{name}"; {remedy}'
                    yield ScenarioError(f"{path}.leaders[{index}]", message)
        for path, name in fault_selectors(scenario):
            if name in self._removed:
                remedy = "keep more validators"
                if path.partition(".")[0] not in self.lines:
                    option = f"{self.wording.setting} {quote_override('faults=[]')}"
                    remedy += f", or drop the scenario's faults with {option}"
                yield ScenarioError(path, f'{self.wording.validators} removes "{name}"; {remedy}')

    def located(self, errors: list[ScenarioError]) -> Iterator[ScenarioError]:
        """Redirect errors in added faults and limits to their options; a fault gets an example."""
        last = {error.path.partition(".")[0]: error for error in errors}
        for error in errors:
            path, _, field = error.path.partition(".")
            if (text := self._limits.get(f"{path}.{field.partition('.')[0]}")) is not None:
                yield ScenarioError(f"{self.wording.limit} {quoted(text)}", error.message)
                continue
            if (line := self.lines.get(path)) is None:
                yield error
                continue
            message, kind = error.message, self._kinds[line]
            if error is last[path]:
                message += f" (this works in {SANDBOX}: {example(kind, self.wording)})"
            yield ScenarioError(f"{self.wording.fault} {quoted(line)} {field}".strip(), message)

    def note_fault_budget(self, scenario: Scenario) -> None:
        """Say if the options have made more validators Byzantine than the protocol tolerates."""
        as_file = replace(scenario, expect=replace(scenario.expect, changed_by_hand=None))
        if self._change_by_hand() and any(budget_problems(as_file)):
            self.notes.append(
                "More validators are Byzantine than the protocol tolerates, so the ledger may fork."
            )
