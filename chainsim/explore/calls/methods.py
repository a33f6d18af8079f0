"""Draws the calls of one method: new ones, and variations of those that were accepted before.

Most calls that are drawn blindly are refused. So the search learns from each accepted call, and
begins with those of the scenario. All odds are in percent.
"""

from collections.abc import Iterable
from typing import Final

from chainsim.explore.calls.moves import Call
from chainsim.explore.calls.results import MethodCounts
from chainsim.explore.calls.values import Values, drawing_of, has_neighbours
from nodes.ledger.contracts.program import ContractProgram, argument_fields
from nodes.ledger.values.codes import E_CONTRACT, OK
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import MINISTRY
from scenarios.support.rng import Stream

MAX_REMEMBERED: Final = 40


class Method:
    """A method with ``@call``, and what a part of the search has learnt about it."""

    def __init__(self, program: ContractProgram, name: str, examples: Iterable[Call]) -> None:
        self.contract: Final = program.id
        self.name: Final = name
        self.counts: Final = MethodCounts()
        fields = argument_fields(program.kind, name)
        self._drawings: Final = {field.name: drawing_of(field.type) for field in fields}
        self._optional: Final = {field.name for field in fields if not field.required}
        self._varied_freely: Final = {field.name for field in fields if has_neighbours(field.type)}
        self._examples: Final = [
            call for call in examples if (call.contract, call.method) == (program.id, name)
        ]
        self._accepted: Final[list[Call]] = []

    def draw(self, values: Values, sender: str | None) -> Call:
        """A call by ``sender``, or else by any party."""
        if self._examples and values.chance(15):
            return self.vary(values.stream.pick(self._examples), values, sender)
        if self._accepted and values.chance(25):
            return self.vary(values.stream.pick(self._accepted), values, sender)
        values.sender = sender or values.new_sender()
        arguments = {}
        for name, draw in self._drawings.items():
            if name not in self._optional or values.chance(70):
                arguments[name] = draw(values)
        return self._call(arguments, values)

    def vary(self, call: Call, values: Values, sender: str | None) -> Call:
        """An earlier call, with up to one argument or the sender changed."""
        names = list(self._drawings)
        changed = values.stream.below(len(names) + 2)
        keeps_sender = changed != len(names) and call.by in values.senders
        values.sender = sender or (call.by if keeps_sender else values.new_sender())
        arguments = dict(call.arguments)
        if changed < len(names):
            name = names[changed]
            if name in arguments and name in self._varied_freely and values.chance(50):
                arguments[name] = values.near(arguments[name])
            else:
                arguments[name] = self._drawings[name](values)
        return self._call(arguments, values)

    def _call(self, arguments: dict[str, object], values: Values) -> Call:
        # Only the central bank's signature beside the ministry's changes what a call may do.
        scene, cosigner = values.scene, None
        if scene.parties[values.sender].role == MINISTRY and values.chance(80):
            cosigner = scene.bench.requests.central_bank or None
        return Call(self.contract, self.name, arguments, values.sender, cosigner)

    def learn(self, call: Call, receipt: Receipt, stream: Stream) -> None:
        """Count the result of a call, and remember an accepted one."""
        if receipt.code != OK:
            self.counts.refusals[_reason_of(receipt)] += 1
            if receipt.code != E_CONTRACT:
                self.counts.ledger_refusals[receipt.code] += 1
            return
        self.counts.accepted_by[call.by] += 1
        if len(self._accepted) < MAX_REMEMBERED:
            self._accepted.append(call)
        else:
            self._accepted[stream.below(MAX_REMEMBERED)] = call

    def is_near_miss(self, receipt: Receipt) -> bool:
        """Whether a call was refused for an unusual reason. Most calls fail at the first condition,
        so this one has probably met some, and a small change may meet the rest."""
        refusals = self.counts.refusals
        return receipt.code != OK and 2 * refusals[_reason_of(receipt)] < self.counts.refused


def _reason_of(refusal: Receipt) -> str:
    return refusal.detail if refusal.code == E_CONTRACT else refusal.code
