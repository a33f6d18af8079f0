"""An event loop that runs a user's consensus protocol in virtual time, over a healthy network.

The *kernel* holds the protocol's nodes (``Process``), without a ledger or clients, and executes one
*step* at a time, such as a delivery or a timer. ``Network`` decides when each step happens. It also
stands in for the clients, by handing the nodes *tokens*: strings that represent batches of
requests. A search for failures subclasses it, and overrides the methods under "Choices".
"""

from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any, Final

from chainsim.users_protocols.protocol_run.kernel import Kernel, token_text
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from scenarios.support.rng import Stream
from scenarios.tables import schedule_spec as steps

LATENCY_BITS: Final = 6
"""A message takes 1 to 2 ** this many units of time."""
UNITS_PER_TIMEOUT: Final = 640
"""The units of time in one time-out, chosen so that the longest latency is a tenth of it."""

Action = Callable[[Process, Any], object]


class Network:
    """Takes a kernel's steps in the order of their times, until ``is_over``."""

    def __init__(self, kernel: Kernel, stream: Stream) -> None:
        self.kernel: Final = kernel
        self.stream: Final = stream
        self.timeout_us: Final = kernel.scenario.consensus.view_change_timeout
        self._request_timeout_us: Final = kernel.scenario.consensus.request_timeout
        self.unit_us = max(1, self.timeout_us // UNITS_PER_TIMEOUT)
        self.is_over = False
        self.max_events = 0
        self.queue: Final[list[tuple[int, int, Action, Process, Any]]] = []
        """A heap of the time, serial number, action, process and argument of each planned step."""
        self.copies: Final[dict[str, list[Process]]] = {id_: [] for id_ in kernel.ids}
        """Validator -> its running processes. A Byzantine validator may run as several copies."""
        self._serial = 0
        self._messages_routed = 0
        submitted = (number for step, _, _, number, _ in kernel.taken if step is steps.Submit)
        self._last_number = max(submitted, default=0)
        self._tokens: Final[dict[Process, tuple[int, int]]] = {}
        """Process -> (the number of its last token, how often it had booted at that time)."""
        self._served: Final[dict[Process, tuple[int, int, int]]] = {}
        """Process -> its (boot count, term, decision count) when it last got a token as leader."""

    def join(self, process: Process) -> None:
        """Let a process take part, and boot it if it is down."""
        self.copies[process.id].append(process)
        if process.instance is None:
            self.kernel.restart(process)
        self._serve_leader(process)
        self.plan(self._request_timeout_us, self._serve_overdue, process, (0, 0, 0))

    def resume(self, process: Process) -> None:
        """Like ``join``, for a process that has run before. First repairs its disk and links."""
        kernel = self.kernel
        process.disk.is_slow = False
        kernel.sync(process)
        for peer in list(process.links):
            if process.links.get(peer):  # an ordered link loses messages only by a reset
                kernel.reset(process, kernel.processes[peer])
        self.join(process)

    def forget_messages(self, keep: int = 0) -> None:
        """Lose the messages that were sent so far, except the last ``keep``."""
        self._messages_routed = len(self.kernel.sent) - keep

    def run(self) -> None:
        """Take steps until a check fails, ``is_over`` is set, or the run has had ``max_events``."""
        try:
            self._take_steps()
        finally:
            self.queue.clear()  # its bound methods form a reference cycle with ``self``

    def _take_steps(self) -> None:
        kernel, queue, judge = self.kernel, self.queue, self.kernel.judge
        sent, timers = kernel.sent, kernel.started_timers
        while not (self.is_over or judge.has_failed):
            if timers:
                self._plan_timers()
            while self._messages_routed < len(sent):
                self._messages_routed += 1
                self.route(sent[self._messages_routed - 1])
            if not queue or kernel.events >= self.max_events or kernel.is_spent:
                return
            at_us, _, action, process, argument = heappop(queue)
            if at_us > kernel.now_us:
                kernel.now_us = at_us
            decided = process.decided
            action(process, argument)
            if process.decided > decided and not judge.has_failed:
                self.on_decision(process, argument)
            if process.leader == process.id:
                self._serve_leader(process)

    def plan(self, after_us: int, action: Action, process: Process, argument: Any = None) -> None:
        self._serial += 1
        heappush(
            self.queue, (self.kernel.now_us + after_us, self._serial, action, process, argument)
        )

    def send(self, receiver: Process, message: Message) -> None:
        """Plan a delivery with a random latency. ``plan`` is inlined here for speed."""
        self._serial += 1
        at_us = self.kernel.now_us + (1 + self.stream.bits(LATENCY_BITS)) * self.unit_us
        heappush(self.queue, (at_us, self._serial, self.deliver, receiver, message))

    def latency_us(self) -> int:
        return (1 + self.stream.bits(LATENCY_BITS)) * self.unit_us

    def _plan_timers(self) -> None:
        for at_us, serial, process, name in self.kernel.started_timers:
            self._serial += 1
            heappush(self.queue, (at_us, self._serial, self._expire, process, (name, serial)))
        self.kernel.started_timers.clear()

    def _expire(self, process: Process, timer: tuple[str, int]) -> None:
        name, serial = timer
        is_running = name in process.timers and process.timers[name][1] == serial
        if is_running and process in self.copies[process.id]:
            self.fire(process, name)

    # Handing out tokens, by the rules under "Submitting" in docs/reference/pipe-protocol.md

    def _serve_leader(self, process: Process) -> None:
        """A leader gets a new token in each term, and after each decision."""
        state = process.boots, process.term, process.decided
        if self._served.get(process) != state and process.leader == process.id:
            self._served[process] = state
            self._offer(process, insists=False)

    def _serve_overdue(self, process: Process, waited: tuple[int, int, int]) -> None:
        """Imitates clients that retry: offers a token to a node that has decided nothing for 1, 2,
        4 and then every 8 request time-outs. ``waited`` is (time-outs so far, boot count, decision
        count); the counting restarts when the node boots or decides."""
        timeouts, *began = waited
        timeouts = timeouts + 1 if began == [process.boots, process.decided] else 1
        if timeouts in (1, 2, 4) or timeouts % 8 == 0:
            self._offer(process, insists=timeouts >= 4)
        waited = timeouts, process.boots, process.decided
        self.plan(self._request_timeout_us, self._serve_overdue, process, waited)

    def _offer(self, process: Process, *, insists: bool) -> None:
        """Submits a token to a process. Each gets its own, so that different proposals differ.

        A protocol with a mempool remembers its token, so it gets no new one until that is decided.
        The old one is submitted again only after a reboot, or if the caller ``insists``.
        """
        kernel = self.kernel
        number, boots = self._tokens.get(process, (0, 0))
        if not (number and kernel.has_mempool) or token_text(number) in kernel.log.values():
            number = self._last_number = self._last_number + 1
        elif boots == process.boots and not insists:
            return
        self._tokens[process] = number, process.boots
        kernel.submit(process, number)

    # Choices

    def route(self, message: Message) -> None:
        """Plan the deliveries of a new message."""
        for id_ in message.to:
            for receiver in self.copies[id_]:
                self.send(receiver, message)

    def deliver(self, process: Process, message: Message) -> None:
        self.kernel.deliver(process, message)

    def fire(self, process: Process, name: str) -> None:
        self.kernel.fire(process, name)

    def on_decision(self, process: Process, cause: object) -> None:
        """Called after a step in which a process has decided; ``cause`` may be a message."""
