"""Saves a run of a user's consensus protocol as a scenario's ``[schedule]``, and replays it.

The *kernel* runs the protocol alone, without a ledger or clients, one *step* (such as a delivery)
at a time. ``replay_scenario_of`` writes down the steps that it took, ``Replay`` takes them again,
and ``Recovery`` then checks that the protocol still decides on a healthy network. A *lie* is a
forged message, and a *twin* is a second copy of a Byzantine validator.
"""

from collections import defaultdict
from typing import Final

from msgspec.structs import replace

from chainsim.results.values.schedule import UnknownName
from chainsim.users_protocols.protocol_run.cluster import Taken
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.lies import Change, Lies
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.network import Network
from chainsim.users_protocols.protocol_run.process import Process
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables import schedule_spec as spec
from scenarios.tables.expect_spec import Expect

HEALTHY_EVENTS: Final = 20_000
"""After the replayed steps, the protocol must decide within this many events."""


class Names:
    """Translates between the messages of a run and their names in steps.

    A name says, for example, "the second PREPARE of v1 for index 3, round 0". Its number counts
    only such messages to the same receiver. So the name stays valid when unrelated steps are
    removed, or when the user fixes the protocol.
    """

    def __init__(self, kernel: Kernel) -> None:
        self._sent: Final = kernel.sent
        self._indexed = 0
        self._alike: Final[dict[tuple[str, str, int, int, bool], list[Message]]] = defaultdict(list)

    def message(self, name: spec.MessageName, receiver: Process) -> Message | None:
        """The message with a name, if it was sent to the receiver or by it."""
        alike = self._matching((name.from_, name.type, name.index, name.round, name.lie), receiver)
        return alike[min(name.number, len(alike)) - 1] if alike else None

    def name(self, message: Message, receiver: Process) -> spec.MessageName:
        return spec.MessageName(
            from_=message.sender,
            type=message.kind,
            index=message.index,
            round=message.round,
            number=1 + self._matching(_message_key(message), receiver).index(message),
            lie=message.is_lie,
        )

    def _matching(self, key: tuple[str, str, int, int, bool], receiver: Process) -> list[Message]:
        """Returns the messages so far that have this key, and that ``receiver`` got or sent."""
        for message in self._sent[self._indexed :]:
            self._alike[_message_key(message)].append(message)
        self._indexed = len(self._sent)
        return [
            message
            for message in self._alike[key]
            if receiver.id in message.to or receiver.id == message.id
        ]


def _message_key(message: Message) -> tuple[str, str, int, int, bool]:
    return message.sender, message.kind, message.index, message.round, message.is_lie


def replay_scenario_of(kernel: Kernel) -> Scenario:
    """The scenario that repeats a kernel's run so far."""
    names = Names(kernel)
    steps = tuple(_step_of(taken, names) for taken in kernel.taken)
    return replace(
        kernel.scenario,
        workload=(),
        faults=(),
        explore=None,
        expect=Expect(safety=kernel.scenario.expect.safety),
        schedule=spec.Schedule(byzantine=kernel.byzantine, steps=steps),
    )


def _step_of(taken: Taken, names: Names) -> spec.Step:
    kind, at_us, process, argument, crash_after = taken
    fields: dict[str, object] = {"node": process.name, "at": at_us}
    if crash_after is not None:
        fields["crash_after"] = crash_after
    if kind is spec.Deliver:
        fields["message"] = names.name(argument, process)
    elif kind is spec.Timer:
        fields["name"] = argument
    elif kind is spec.Submit:
        fields["token"] = argument
    elif kind is spec.Reboot:
        fields["torn"], fields["amnesia"] = argument
    elif kind is spec.Reset:
        fields["peer"] = argument.name
    elif kind is spec.Lie:
        true, changes, fields["content"] = argument
        fields["message"] = names.name(true, process)
        fields["changes"] = tuple(
            spec.Change(field=field, like=names.name(origin, process))
            if isinstance(origin, Message)
            else spec.Change(field=field, to=origin)
            for field, origin in changes
        )
    return kind(**fields)  # type: ignore[arg-type]


class Replay:
    """Takes a scenario's steps on a kernel that has started."""

    def __init__(self, kernel: Kernel) -> None:
        self._kernel: Final = kernel
        self._names: Final = Names(kernel)
        self._lies: Final = Lies(kernel)
        self.skipped: Final[list[int]] = []
        """The positions of the steps that could not be taken, as when a message was never sent."""
        self._timers_set: set[str] = set()
        self._unknown_fields: Final[list[str]] = []

    def take_all(self, steps: tuple[spec.Step, ...]) -> None:
        """Take the steps until a check fails."""
        kernel = self._kernel
        # Each node has a clock of its own, so that reordering the steps of different nodes changes
        # nothing. The times stay realistic, because no message arrives before it was sent.
        clocks = dict.fromkeys(kernel.processes, 0)
        for place, step in enumerate(steps):
            if kernel.judge.has_failed or kernel.is_spent:
                return
            tells_peers = kernel.is_ordered and isinstance(step, spec.Reboot | spec.Reset)
            nodes = list(clocks) if tells_peers else [step.node]
            kernel.now_us = max(step.at or 0, *(clocks[node] for node in nodes))
            if self._take_step(step, kernel.processes[step.node]):
                clocks.update(dict.fromkeys(nodes, kernel.now_us))
            else:
                self.skipped.append(place)
        self._timers_set = {name for *_, name in kernel.started_timers}
        if not kernel.judge.has_failed:
            kernel.now_us = max(clocks.values())

    def unknown_names(self, steps: tuple[spec.Step, ...]) -> tuple[UnknownName, ...]:
        """Returns the message types, timers and fields that kept the steps from being taken,
        because the protocol never used them, as after a renaming or a typing error.

        Of the skipped steps, only the first counts. A repair of the protocol changes the run from
        that step on, and a later step may name a message for which there was then no occasion."""
        unknown = [UnknownName("field", name) for name in self._unknown_fields]
        step = steps[self.skipped[0]] if self.skipped else None
        if isinstance(step, spec.Deliver | spec.Lie):
            if all(message.kind != step.message.type for message in self._kernel.sent):
                unknown.append(UnknownName("message", step.message.type))
        elif isinstance(step, spec.Timer) and step.name not in self._timers_set:
            unknown.append(UnknownName("timer", step.name))
        return tuple(dict.fromkeys(unknown))

    def _take_step(self, step: spec.Step, process: Process) -> bool:
        kernel = self._kernel
        if isinstance(step, spec.Deliver):
            message = self._names.message(step.message, process)
            if message is None:
                return False
            kernel.now_us = max(kernel.now_us, message.at_us)
            return kernel.deliver(process, message, step.crash_after)
        if isinstance(step, spec.Timer):
            return kernel.fire(process, step.name, step.crash_after)
        if isinstance(step, spec.Submit):
            return kernel.submit(process, step.token, step.crash_after)
        if isinstance(step, spec.Reboot):
            return kernel.restart(process, step.torn, step.amnesia, step.crash_after)
        if isinstance(step, spec.SlowDisk):
            return kernel.slow_down(process)
        if isinstance(step, spec.Sync):
            return kernel.sync(process, step.crash_after)
        if isinstance(step, spec.Reset):
            return kernel.reset(process, kernel.processes[step.peer])
        return self._send_forgery(step, process)

    def _send_forgery(self, step: spec.Lie, liar: Process) -> bool:
        changes: list[Change] = []
        for change in step.changes:
            origin = self._names.message(change.like, liar) if change.like else change.to
            if origin is None:
                return False
            changes.append((change.field, origin))
        true = self._names.message(step.message, liar)
        if true is None:
            return False
        if step.content is not None:
            return self._lies.tell_content(liar, true, step.content) is not None
        mutable = self._lies.read(true).values
        self._unknown_fields.extend(field for field, _ in changes if field not in mutable)
        return self._lies.tell(liar, true, changes) is not None


class Recovery(Network):
    """A healthy network that takes over after the replayed steps. It runs until all honest nodes
    have decided a new index, by which time any conflict in earlier decisions has come to light."""

    def __init__(self, kernel: Kernel) -> None:
        super().__init__(kernel, Stream(kernel.scenario.seed, "recovery"))
        self._goal: Final = len(kernel.log) + 1

    def decides(self) -> bool:
        """Run, and return whether the goal was reached."""
        kernel = self.kernel
        self.forget_messages()
        for id_ in kernel.ids:  # twins stop here
            self.resume(kernel.processes[id_])
        self.max_events = kernel.events + HEALTHY_EVENTS
        self.run()
        return self.is_over

    def on_decision(self, _process: Process, _cause: object) -> None:
        self.is_over = all(process.decided >= self._goal for process in self.kernel.honest)
