"""The methods with which a test drops, holds or delays messages in its simulated ``Cluster``.

``c.drop("prepare", to="r3")`` and the like all inject a fault of the kind ``mangle``.

A test may also select messages with a function. The run can be saved as a scenario file, which
can't contain that function. So the messages that pass the fault's other filters are numbered, and
the file lists the numbers that the function chose. These are the fault's *picks*.
"""

import re
from collections.abc import Callable
from functools import partial, wraps
from inspect import iscoroutine, isgenerator
from typing import Any

from chainsim.simulation.draws import Identity
from chainsim.simulation.mangling import Chooser
from chainsim.testing.arguments.durations import Duration, duration_text
from chainsim.testing.arguments.predicates import refuse_if_always_true
from chainsim.testing.errors import WrongUse
from chainsim.testing.operations.fault_operations import FaultOperations, Injected
from chainsim.testing.stepping.messages import MessageRow, message_row
from consensus.messages import Message

MessageFilter = str | tuple[str, ...] | list[str] | Callable[[MessageRow], object]
"""One or more types of messages, or a function that says whether a rule applies to a message."""


def _types_may_come_first(delay: Callable[..., Injected]) -> Callable[..., Injected]:
    """Let ``delay("commit", by="20ms")`` work like ``drop("commit")``, although the first parameter
    of ``delay`` is ``by``, as the manual shows."""

    @wraps(delay)
    def call(self: MessageRules, *arguments: Any, **fields: Any) -> Injected:
        if "by" in fields:
            arguments = (fields.pop("by"), *arguments)
        return delay(self, *arguments, **fields)

    return call


class MessageRules(FaultOperations):
    """Adds ``mangle``, the general fault for messages, and its short forms such as ``drop``."""

    def drop(self, types: MessageFilter = (), **fields: Any) -> Injected:
        """Drop messages of one or several ``types``. The other filters are ``from_``, ``to``,
        ``view``, ``sequence``, ``nth`` and ``probability``.

        ``types``, or ``type``, may be a function of a ``MessageRow``, as in
        ``drop(lambda m: m.sequence > 2)``. It is called once for each message and receiver that
        pass the other filters. A saved scenario lists the messages that it chose, so that file is
        valid only for the same seed and faults. The liveness checks can't look into the function,
        and assume that it may choose any message that passes the other filters. So make those as
        narrow as you can.

        Ordered links, as under Raft, resend a dropped message, so ``nth`` is refused there.
        """
        return self._short_form("drop", types, drop=True, **fields)

    def hold(self, types: MessageFilter = (), **fields: Any) -> Injected:
        """Keep messages back until the fault is healed; filters are as in ``drop``.

        They then arrive, unless another hold selects them. On an ordered link, later messages
        wait behind a held one.
        """
        return self._short_form("hold", types, hold=True, **fields)

    @_types_may_come_first
    def delay(self, by: Duration, types: MessageFilter = (), **fields: Any) -> Injected:
        """Add the delay ``by`` to messages of ``types``; filters are as in ``drop``.

        Write ``delay("commit", by="20ms")`` or ``delay("20ms", "commit")``.
        """
        return self._short_form("delay", types, delay=duration_text(by), **fields)

    def mangle(self, types: MessageFilter = (), **fields: Any) -> Injected:
        """Drop, delay, hold, duplicate, replay or corrupt messages; filters are as in ``drop``."""
        if "type" in fields:
            if types:
                raise WrongUse("the type is given twice: remove `type=`, or test m.type instead")
            types = fields.pop("type")
        if not callable(types) or isinstance(types, type):
            return self.fault("mangle", type=types, **fields)
        # The filter is a function. Register it under the index that the new fault will get.
        index = len(self._recording.faults)
        self._stepper.choosers[index] = self._chooser(index, types)
        try:
            return self.fault("mangle", picks=(), **fields)
        finally:
            if len(self._recording.faults) == index:  # the fault was refused
                del self._stepper.choosers[index]

    def _short_form(self, name: str, types: MessageFilter, /, **fields: Any) -> Injected:
        """Call ``mangle``, and let its errors name the method that the test has called."""
        try:
            return self.mangle(types, **fields)
        except WrongUse as error:
            error.args = (re.sub(r"\bmangle\b", name, str(error)),)
            raise

    def _chooser(self, index: int, function: Callable[[MessageRow], object]) -> Chooser:
        """Wraps a test's filter ``function`` as the callback that the simulation calls for each
        candidate message of fault ``index``. The callback records the chosen ``number``s."""
        picks = self._recording.picks
        last_asked = 0

        def ask(number: int, row: MessageRow) -> None:
            answer = function(row)
            if isgenerator(answer) or iscoroutine(answer):
                answer.close()
                raise WrongUse(
                    "a generator or coroutine is always true: let the filter return a bool"
                )
            refuse_if_always_true(function, answer)
            if answer:
                picks.setdefault(index, set()).add(number)

        def choose(number: int, now_us: int, identity: Identity, message: Message) -> bool:
            nonlocal last_asked
            # A replay of the run offers the same messages again. The function may have state, so
            # those get the recorded answer instead of a second call.
            if number > last_asked:
                last_asked = number
                # The first two items of a message's identity are the indices of its hosts.
                sender, receiver = (self._simulation.world.hosts[end].id for end in identity[:2])
                row = message_row(now_us, sender, receiver, message, "sent")
                # ``ends_run`` calls ``ask``, and is true only if the test's function raised.
                if self._predicates.ends_run(partial(ask, number, row)):
                    self._stepper.stop_after(now_us)
            return number in picks.get(index, ())

        return choose
