"""Saves a violation that the model checker found as a *schedule* file, and replays it.

The file contains the scenario, the limits of the search (its *bound*), and the deliveries and
time-outs in order. A message is identified by its content, and must have been sent before it is
delivered.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec

from chainsim.explore.exhaust.actors import Event
from chainsim.explore.exhaust.bound import Bound, Setting, byzantine_messages, setting_of
from chainsim.explore.exhaust.host import ReplicaHost, clash
from chainsim.explore.exhaust.labels import Labels, description
from chainsim.explore.exhaust.search import Counterexample, Search, is_dead
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import write_new
from chainsim.support.text.json_input import decode_json
from consensus.messages import Message
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text, resolved_toml
from scenarios.schema import Scenario

TIMER: Final = "timer "
"""The prefix of an event that fires a timer; any other event describes a message."""


class BadSchedule(Refused):
    """The file is not a valid schedule, or one of its steps is impossible when it is replayed."""


class Move(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One step: replica ``to`` handles ``events``, each a message description or ``timer NAME``."""

    to: str
    events: tuple[str, ...]


class SavedSchedule(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The contents of a schedule file: a violation and the steps that reach it."""

    check: str
    kind: str
    detail: str
    steps: tuple[Move, ...]
    bound: Bound
    scenario: str
    """The searched scenario as TOML text."""


def schedule_of(search: Search, scenario: Scenario, found: Counterexample) -> SavedSchedule:
    """Convert a counterexample to a schedule that can be saved."""
    labels = search.actors.mail.labels

    def name(event: Event) -> str:
        return TIMER + event if isinstance(event, str) else description(labels[event])

    return SavedSchedule(
        check=found.check,
        kind=found.kind,
        detail=found.detail,
        steps=tuple(Move(to, tuple(map(name, events))) for to, events in found.steps),
        bound=search.bound,
        scenario=resolved_toml(scenario),
    )


def write(folder: Path, name: str, schedule: SavedSchedule) -> Path:
    """Save as ``exhaust-NAME.json``, numbered if that file exists. Raises ``OSError``."""
    folder.mkdir(parents=True, exist_ok=True)
    number = 1
    while True:
        middle = "" if number == 1 else f".{number}"
        path = folder / f"exhaust-{name}{middle}.json"
        try:
            write_new(path, msgspec.json.format(msgspec.json.encode(schedule), indent=1) + b"\n")
            return path
        except FileExistsError:
            number += 1


def read(path: Path) -> SavedSchedule:
    """Load a schedule file. Raises ``BadSchedule``."""
    try:
        return decode_json(path.read_bytes(), SavedSchedule)
    except OSError as error:
        raise BadSchedule(f"can't read {path}: {error.strerror}") from None
    except (msgspec.DecodeError, msgspec.ValidationError) as error:
        raise BadSchedule(f"{path} is not an exhaust schedule: {error}") from None


def replay_schedule(schedule: SavedSchedule) -> Iterator[tuple[Move, str]]:
    """Replay a schedule on fresh replicas; yield each step with its violation, or "".

    Raises ``BadSchedule`` at a step that is impossible.
    """
    try:
        scenario = load_text(schedule.scenario)
    except ScenarioErrors as error:
        raise BadSchedule(f"the schedule's scenario is invalid: {error}") from None
    replay = _Replay(schedule.bound, setting_of(scenario, schedule.bound))
    last = len(schedule.steps)
    for number, (step, fault) in enumerate(replay.play(schedule.steps), 1):
        is_deadlocked = number == last and schedule.kind == "liveness" and replay.is_dead()
        yield step, f"{schedule.check}: {schedule.detail}" if is_deadlocked else fault


class _Replay:
    """Fresh replicas, to which the steps of a schedule are applied."""

    def __init__(self, bound: Bound, setting: Setting) -> None:
        self._bound = bound
        self._labels = Labels(setting.batches, proofs=bound.views > 1, votes=bound.plain)
        self._hosts = {name: ReplicaHost(bound, setting, name) for name in bound.honest}
        self._known: dict[tuple[str, str], Message] = {}
        """The messages that can be delivered, by (receiver, description)."""
        for message in byzantine_messages(bound, setting):
            for name in bound.honest:
                self._known[name, description(self._labels.message(message))] = message
        self._collect_sent()

    def _collect_sent(self) -> None:
        """Make the messages that the replicas have just sent deliverable."""
        for host in self._hosts.values():
            for message, to in host.sent:
                label = description(self._labels.message(message))
                for name in to:
                    self._known.setdefault((name, label), message)
            host.sent.clear()

    def play(self, steps: tuple[Move, ...]) -> Iterator[tuple[Move, str]]:
        for number, step in enumerate(steps, 1):
            host = self._hosts.get(step.to)
            if host is None:
                raise BadSchedule(f'step {number}: no honest replica is called "{step.to}"')
            for event in step.events:
                self._apply(number, host, event)
            self._collect_sent()
            yield step, self._violation()

    def is_dead(self) -> bool:
        """Whether the replicas are deadlocked, assuming that no more messages arrive."""
        return is_dead(self._bound, [(host.facts, host.timers) for host in self._hosts.values()])

    def _apply(self, number: int, host: ReplicaHost, event: str) -> None:
        if event.startswith(TIMER):
            timer = event.removeprefix(TIMER)
            if timer not in host.timers:
                raise BadSchedule(
                    f'step {number}: the timer "{timer}" is not running at {host.name}'
                )
            host.fire(timer)
            return
        message = self._known.get((host.name, event))
        if message is None:
            raise BadSchedule(
                f"step {number}: no replica has sent this message to {host.name}: {event}"
            )
        host.receive(message)

    def _violation(self) -> str:
        """Describe the first safety violation in the present state; "" if there is none."""
        hosts = list(self._hosts.values())
        for place, host in enumerate(hosts):
            if host.fault:
                return host.fault
            for other in hosts[:place]:
                if violation := clash(host.facts, other.facts):
                    check, what = violation
                    return f"{check}: {what}: {other.name} and {host.name}"
        return ""
