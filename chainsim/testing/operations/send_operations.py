"""The methods with which a test hands a validator a message of its own making.

    vote = c.craft("prepare", from_="r2")
    row = c.send("round-change", from_="r3", to="r1", prepares=[vote, vote, vote])

Each ``send`` injects a fault ``send-message``, so it is part of the scenario that replays the test.
"""

import math
from collections.abc import Sequence
from functools import cached_property, partial
from typing import Any, Final, overload

import msgspec

from chainsim.simulation.faults.sending.recipes import RecipeError, RecipeWriter, decoded, key_of
from chainsim.support.text.prose import join_with_and
from chainsim.testing.arguments.faults import flatten_arguments
from chainsim.testing.crafting.defaults import Defaults, Fields, OwnMessages
from chainsim.testing.crafting.fields import message_type, read_fields
from chainsim.testing.crafting.unread_sends import UnreadSends
from chainsim.testing.errors import WrongUse
from chainsim.testing.operations.timer_operations import TimerOperations
from chainsim.testing.stepping.messages import MessageRow, after_handling, message_row
from consensus.messages import Batch, Message, Proposal, Request, signed
from consensus.outcomes import Outcome, Reason
from nodes.validator import Validator
from scenarios.errors import did_you_mean
from scenarios.faults.send_message import SendMessage
from scenarios.values.client_ids import party_of
from scenarios.values.units import MILLISECOND_US

OUTSIDER: Final = "outsider"
"""The sender's name for a message from no node of the network."""
_PATIENCE_US: Final = 60_000_000
"""The time for which ``send`` waits for a busy receiver."""

Template = str | MessageRow | Message
"""The name of a type of message, or a message to alter."""


class SendOperations(TimerOperations):
    """Makes messages, and hands them to validators."""

    @cached_property
    def _own_messages(self) -> OwnMessages:
        return OwnMessages()

    @cached_property
    def _unread_sends(self) -> UnreadSends:
        return UnreadSends()

    @property
    def _has_sent_messages(self) -> bool:
        return any(isinstance(fault, SendMessage) for fault in self._recording.faults)

    def craft(self, what: Template, /, *, from_: str = "", **fields: Any) -> Any:
        """Make and sign a message as ``send`` does, but return it, to be a part of another."""
        self._begin_crafting("craft")
        return self._craft(what, from_, fields)

    @overload
    def send(
        self, what: Template, /, *, from_: str = "", to: str, optional: bool = False, **fields: Any
    ) -> MessageRow: ...

    @overload
    def send(
        self,
        what: Template,
        /,
        *,
        from_: str = "",
        to: list[str] | tuple[str, ...],
        optional: bool = False,
        **fields: Any,
    ) -> list[MessageRow]: ...

    def send(
        self,
        what: Template,
        /,
        *,
        from_: str = "",
        to: str | Sequence[str] = (),
        optional: bool = False,
        **fields: Any,
    ) -> MessageRow | list[MessageRow]:
        """Hand a message to validators, and return its row (for a list ``to``, its rows) once they
        have handled it. ``what`` is a type, or a row of ``messages`` to alter. Omitted fields get
        the sender's values. Each validator whose key signs counts as Byzantine from then on.
        Unless it is ``optional``, the message must be accepted, or the test must read its outcome.

        Fields have the names of ``row.message``; ``round`` and ``height`` work too. Lists of signed
        parts, such as ``prepares``, take rows and the results of ``craft``. Further:

        - ``batch`` takes labels of ``submit``, and a proposal's ``digest`` follows it.
        - ``prepared`` takes ``[[pre_prepare, *prepares], …]``, and ``certificate`` takes COMMITs.
        - A vote is for the proposal of its slot. A view or round change shows what its sender has
          prepared, or the block of its ``prepares``: none for ``[]``, unless ``prepared_view`` is
          given. A new leader's message builds on the changes so far, however few.
        - With ``signature``, the sender doesn't sign, and stays honest. So does the sender of an
          unaltered row. ``from_="outsider"`` has no seat.

        The message bypasses the network, so ``hold``, ``drop`` and ``isolate`` keep only the true
        messages away. The sender's replica goes on, unaware; if it is down, the receiver's view and
        height apply. Only the time passes that the receivers need to answer. For the later outcome
        of a kept message, look in ``messages``.

        Raises ``WrongUse``, also under protocols other than PBFT, QBFT and their variants.
        """
        self._begin_crafting("send")
        receivers = self._receivers(to)
        message = self._craft(what, from_, fields, stand_in=receivers[0])
        if message.sender in receivers:
            raise WrongUse(f"{message.sender} is the sender of this message: name another receiver")
        world = self._simulation.world
        archive = world.faults.courier().archive
        writer = RecipeWriter(world, archive, self._own_messages.by_digest)
        is_made_here = isinstance(what, str) or bool(from_ or fields)
        recipe = writer.write(message, is_signed_again=is_made_here)
        for node in writer.signers & set(receivers) & self._simulation.context.honest:
            raise WrongUse(
                f"{node} would sign a part of this {message.TYPE}, and so count as faulty and go "
                "unchecked: take that part from c.messages, or let another validator sign it"
            )
        signers = tuple(sorted(writer.signers))
        fault = SendMessage(at=self.now_us + 1, to=receivers, message=recipe, signers=signers)
        by_flight = self._deliver(fault, message)
        rows = list(by_flight.values())
        is_dated_here = isinstance(fields.get("batch"), list | tuple) or (
            isinstance(what, str) and "batch" not in fields
        )
        if is_dated_here and isinstance(message, Proposal):
            self._require_block_due(message, rows)
        self._build_on(message, rows)
        watched = []
        for flight, row in by_flight.items():
            if not optional:
                self._unread_sends.note_sent(flight, row)
            watched.append(self._stepper.history.messages.watched(flight, row))
        return watched[0] if isinstance(to, str) else watched

    # Making a message

    def _begin_crafting(self, name: str) -> None:
        self._begin_operation(name)
        if not self._simulation.context.protocol.speaks_pbft_or_qbft:
            raise WrongUse(
                f"{name} makes only the messages of PBFT, QBFT and their variants: "
                "use mangle, or write a chainsim.Attack"
            )
        self._boot()

    def _craft(self, what: Template, from_: str, arguments: Fields, stand_in: str = "") -> Message:
        """Make and sign a message. If the sender has no running replica, the omitted fields come
        from the validator ``stand_in``."""
        protocol = self._simulation.context.protocol
        template = what.message if isinstance(what, MessageRow) else what
        kind = message_type(template.TYPE if isinstance(template, Message) else what, protocol)
        given = read_fields(kind, arguments)
        if isinstance(template, Message) and not (from_ or given):
            return template
        sender = self._sender(from_) if from_ or isinstance(template, str) else template.sender
        if isinstance(given.get("batch"), tuple):
            given["batch"] = tuple(map(self._request, given["batch"]))
        state = self._state_of(sender, stand_in)
        defaults = Defaults(self._simulation, self._own_messages, sender, state)
        sign = partial(signed, signer=key_of(self._simulation.world, sender))
        if isinstance(given.get("batch"), tuple):
            given["batch"] = defaults.batch_of(given["batch"], sender)
        _check_types(kind, given)
        if isinstance(template, Message):
            fields = msgspec.structs.asdict(template) | given
            if isinstance(template, Proposal) and given.get("batch") and "digest" not in given:
                fields["digest"] = given["batch"].digest
        else:
            fields = defaults.completed(kind, given, sign)
        message = self._decoded(kind, fields | {"sender": sender})
        if "signature" not in given:
            message = sign(message)
        self._own_messages.note_made(message)
        return message

    def _decoded(self, kind: type[Message], fields: Fields) -> Message:
        required = [field.name for field in msgspec.structs.fields(kind) if field.required]
        if missing := [f"`{name}`" for name in required if name not in fields]:
            raise WrongUse(
                f"the run so far gives no {', '.join(missing)} for this {kind.TYPE}: pass each, or "
                "pass a row of c.messages in place of the type"
            )
        own = {name: fields[name] for name in kind.__struct_fields__ if name in fields}
        try:
            return decoded({"type": kind.TYPE, **own}, self._simulation.context.protocol)
        except RecipeError as error:
            raise WrongUse(str(error)) from None

    def _sender(self, from_: object) -> str:
        """The name under which the node ``from_`` signs. Raises ``WrongUse``."""
        if not isinstance(from_, str) or not from_:
            raise WrongUse(f'name one sender, as in from_="{self.nodes[-1]}"')
        host = self._simulation.world.network.hosts.get(self._id(from_))
        if host is None and from_ != OUTSIDER:
            raise WrongUse(
                f'unknown node "{from_}"{did_you_mean(from_, self.nodes)}\n'
                f'  for a sender without a seat, write from_="{OUTSIDER}"'
            )
        return OUTSIDER if host is None else host.signs_as

    def _state_of(self, *names: str) -> Validator:
        """The process of the first running validator among ``names``, or else the most advanced."""
        hosts = self._running()
        running = {host.id: host.node for host in hosts if isinstance(host.node, Validator)}
        for name in names:
            if name in running:
                return running[name]
        if not running:
            raise WrongUse("no validator is running: restart one first")
        return max(running.values(), key=lambda node: node.ledger.height)

    def _request(self, label: object) -> Request:
        """The signed request that was submitted as ``label``. Raises ``WrongUse``."""
        if isinstance(label, Request):
            return label
        labels = {name: ticket for ticket, (name, _) in self._labels.sent.items()}
        if not isinstance(label, str) or label not in labels:
            raise WrongUse(f"`batch` lists the labels of submitted requests, but has {label!r}")
        ticket = labels[label]
        client, courier = self._host(ticket[0]), self._simulation.world.faults.courier()
        while True:
            sent: list[Request] = courier.archive.at(Request, self._stepper.request(ticket).number)
            for request in sent:
                if request.sender == party_of(client.id):
                    return request
            if client.paused or not (client.up and client.occupied_until_us > self.now_us):
                raise WrongUse(f'{client.id} has not sent "{label}" yet: run until it has')
            self._run(client.occupied_until_us)  # it may still be signing the request

    # Delivering it

    def _receivers(self, to: str | Sequence[str]) -> tuple[str, ...]:
        """The ids of the validators ``to``. Raises ``WrongUse`` unless they can take a message."""
        receivers = tuple(dict.fromkeys(map(self._id, flatten_arguments([to]))))
        if not receivers:
            raise WrongUse(f'name the receivers, as in to="{self.nodes[0]}"')
        for node in receivers:
            if self._validator(node) is None or self._host(node).paused:
                raise WrongUse(f"{node} is down or paused, so it can't take a message: heal it")
        return receivers

    def _deliver(self, fault: SendMessage, message: Message) -> dict[int, MessageRow]:
        """Inject ``fault``, and run until its receivers have handled the message and answered.
        Return the rows by flight, in the order of the receivers."""
        stepper = self._stepper
        stepper.follow_outcomes()
        # If the fault needs a replay of the run, that gives at least as many records again.
        handled_read = len(stepper.history.messages.handled)
        self._inject([fault], required=())  # ``UnreadSends`` judges its effect
        handled = stepper.history.messages.handled
        flights = self._simulation.world.faults.courier().flights
        row = partial(message_row, self.now_us, message.sender, message=message, fate="delivered")
        rows = {flight: row(to=node) for node, flight in flights.items()}

        def is_handled(_now_us: int = 0) -> bool:
            nonlocal handled_read
            for record in handled[handled_read:]:
                if record.flight in rows:
                    rows[record.flight] = after_handling(rows[record.flight], record)
            handled_read = len(handled)
            return all(row.handled_us is not None for row in rows.values())

        if not is_handled():
            self._run(self.now_us + _PATIENCE_US, observers=(is_handled,))
        if not is_handled() or len(rows) < len(fault.to):
            what = f"the {message.TYPE} wasn't handled by {join_with_and(list(fault.to))}"
            raise self._not_reached(what, _PATIENCE_US)
        # An answer leaves after the receiver's CPU work, and then after the fsync that this starts.
        for _ in range(2):
            hosts = (host for host in map(self._host, fault.to) if host.up and not host.paused)
            self._run(max([self.now_us, *(host.occupied_until_us for host in hosts)]))
        return {flights[node]: rows[flights[node]] for node in fault.to}

    def _require_block_due(self, proposal: Proposal, rows: Sequence[MessageRow]) -> None:
        """Raise ``WrongUse`` if a block was refused for the time that the kit gave it. That is the
        earliest valid one, so the sender itself would have waited."""
        lead_us = self._simulation.context.conduct.max_lead_us
        if lead_us is None or proposal.batch is None:
            return
        wait_us = proposal.batch.time_us - lead_us - self.now_us
        if wait_us > 0 and any(row.reason is Reason.TOO_FAR_AHEAD for row in rows):
            wait_ms = math.ceil(wait_us / MILLISECOND_US)
            raise WrongUse(
                "no block is valid yet, because each must follow its parent by the block interval: "
                f'call run_for("{wait_ms}ms") first\n'
                "  to test too-far-ahead, pass a consensus.messages.Batch as `batch`"
            )

    def _build_on(self, message: Message, rows: Sequence[MessageRow]) -> None:
        """Let the defaults of later messages follow one that its receivers have taken."""
        own = self._own_messages
        outcomes = {row.outcome for row in rows}
        is_change = type(message) is self._simulation.context.protocol.changes[0]
        if isinstance(message, Proposal) and outcomes & {
            Outcome.ACCEPTED,
            Outcome.KEPT,
            Outcome.UNKNOWN,
        }:
            own.accepted.setdefault(message.sequence, {})[message.view] = message
        elif is_change and outcomes != {Outcome.REFUSED}:
            own.changes.setdefault(message.slot(), {})[message.sender] = message


def _check_types(kind: type[Message], given: Fields) -> None:
    """Raise ``WrongUse`` for a value of the wrong type, among those from which defaults follow."""
    expected: dict[str, Any] = {
        **dict.fromkeys(("epoch", "view", "sequence", "stable"), int),
        **dict.fromkeys(("changes", "prepares", "view_changes", "checkpoints"), tuple | bytes),
        "prepared": tuple,
        "prepared_view": int | None,
        "prepared_digest": bytes,
        "batch": Batch | None,
    }
    for name, value in given.items():
        if not isinstance(value, expected.get(name, object)):
            raise WrongUse(f"no node could decode a {kind.TYPE} whose `{name}` is {value!r}")
