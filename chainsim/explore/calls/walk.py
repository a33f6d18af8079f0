"""Draws and executes one sequence of moves, each from the state that the last one has left.

A refused move changes nothing, and is left out of the sequence. A move that fails is reported and
taken back, so that one bug hides no other. Each sequence has odds of its own, since a bug may need
many calls of one method, or none of another (Groce et al., "Swarm Testing", 2012). All odds are in
percent.
"""

import json
from collections.abc import Mapping
from decimal import Decimal
from typing import Final

from chainsim.explore.calls.bench import ENDLESS_LOOP, Failed
from chainsim.explore.calls.clues import Clues
from chainsim.explore.calls.gains import Takings
from chainsim.explore.calls.methods import Method
from chainsim.explore.calls.moves import Action, Call, Freeze, Move
from chainsim.explore.calls.orders import draw_fixing, draw_order, draw_transfer
from chainsim.explore.calls.results import Gain, RawFind
from chainsim.explore.calls.scene import Scene
from chainsim.explore.calls.values import Values
from chainsim.explore.calls.waits import Waits
from nodes.ledger.contracts.money import Money
from nodes.ledger.contracts.reading import PartyId
from nodes.ledger.values.codes import OK
from nodes.ledger.values.contract_records import RESULT
from nodes.ledger.values.receipts import Receipt
from scenarios.support.rng import Stream

LENGTHS: Final = (15, 30, 60, 100)
"""The numbers of moves that a sequence may try."""
RARELY_ACCEPTED: Final = 10
"""A method that refuses this many calls for each that it accepts is tried twice as often."""
MAX_STRANGERS_CALLS: Final = 3
"""After this many accepted calls without a gain, a stranger begins again, free of their cost."""


class Walk:
    """One sequence from a start."""

    def __init__(
        self,
        scene: Scene,
        waits: Waits,
        methods: Mapping[tuple[str, str], Method],
        stream: Stream,
        spare_blocks: int,
    ) -> None:
        """Jumps in time may execute up to ``spare_blocks`` of the scenario's routine."""
        self.calls = 0
        """The calls so far. Where contracts have only hooks, each move counts as one."""
        self.finds: Final[list[RawFind]] = []
        self.gain: Gain | None = None
        self.spare_blocks = spare_blocks
        self._scene: Final = scene
        self._bench: Final = scene.bench
        self._waits: Final = waits
        self._methods: Final = methods
        self._stream: Final = stream
        self._moves: Final[list[Move]] = []
        self._near_miss: Call | None = None
        """A refused call that the next move varies, with the same focus."""
        self._last_us = scene.bench.start.time_us
        """The time of the last accepted move."""

        self._length: Final = stream.pick(LENGTHS)
        self._weighted_methods: Final[list[Method]] = []
        for method in methods.values():
            counts = method.counts
            boost = 2 if counts.refused > RARELY_ACCEPTED * counts.accepted else 1
            self._weighted_methods.extend([method] * stream.pick((1, 4, 4, 12)) * boost)
        self._jump_odds: Final = stream.pick((0, 3, 10, 25))
        self._order_odds: Final = stream.pick((0, 0, 4, 12))
        self._fixing_odds: Final = stream.pick((0, 0, 2, 8))
        self._transfer_odds: Final = stream.pick((0, 10, 30) if methods else (70,))

        # In some sequences, a stranger stays out at first, and then makes all further calls.
        has_stranger = (
            methods and scene.strangers and len(scene.senders) > 1 and not stream.below(4)
        )
        self._stranger = stream.pick(scene.strangers) if has_stranger else None
        self._stranger_enters: Final = stream.below(self._length * 2 // 3)
        self._takings: Takings | None = None
        self._moves_of_others = 0
        self._entrance = self._bench.mark(), self._last_us
        """The state in which the stranger entered, and the time of the move before."""
        self._values: Final = Values(scene, stream, self._stranger)

    def run(self, max_calls: int) -> None:
        """Execute the sequence, and return the bench to its start."""
        with self._bench.guarded():
            for number in range(self._length):
                if self._stranger and number == self._stranger_enters:
                    self._let_stranger_enter(self._stranger)
                self._try_move()
                is_stuck = self.finds and self.finds[-1].failure == ENDLESS_LOOP
                is_over = self._bench.time_us >= self._bench.start.scenario.duration
                if self.calls >= max_calls or is_stuck or is_over:
                    break
        self._bench.reset()

    def _let_stranger_enter(self, party: str) -> None:
        """Begin to count the party's takings, unless a repeated call has named it after all."""
        named = Clues()
        for move in self._moves:
            if isinstance(move.action, Call):
                named.add(list(move.action.arguments.values()), (party,))
        if not named[PartyId]:
            self._takings = Takings(self._scene, party)
            self._moves_of_others = len(self._moves)
            self._entrance = self._bench.mark(), self._last_us
            self._values.actors.append(party)

    def _try_move(self) -> None:
        bench, values = self._bench, self._values
        if self._near_miss is None:
            values.focus = values.any_row()
        mark, at_us, action = bench.mark(), self._draw_time(), None
        try:
            bench.wait_until(at_us)
            action = self._draw_action()
            receipt = bench.execute(action)
        except Failed as failed:
            bench.rewind(mark)
            # If the routine has failed, any move will do to let the time pass.
            move = self._move(action or self._draw_action(), at_us)
            self.finds.append(RawFind(bench.start, (*self._moves, move), failed.failure))
            return
        if isinstance(action, Call):
            method = self._methods[action.contract, action.method]
            method.learn(action, receipt, self._stream)
            if method.is_near_miss(receipt) and values.chance(65):
                self._near_miss = action
        if receipt.code == OK:
            self._moves.append(self._move(action, at_us))
            self._last_us = at_us
            self._note(receipt)

    def _move(self, action: Action, at_us: int) -> Move:
        return Move(action, at_us - self._last_us - self._bench.start.pace_us)

    def _draw_time(self) -> int:
        """The time of the next move. After a refusal it stays, so a deadline gets several tries."""
        bench = self._bench
        at_us = max(bench.time_us, self._last_us + bench.start.pace_us)
        if self._values.chance(self._jump_odds):
            later_us = self._waits.jump(self._values)
            blocks = self._waits.routine_until(later_us)
            if blocks <= self.spare_blocks and later_us < bench.start.scenario.duration:
                self.spare_blocks -= blocks
                at_us = later_us
        return at_us if at_us == bench.time_us else self._waits.clear_of_routine(at_us)

    def _draw_action(self) -> Action:
        if not self._methods:
            self.calls += 1
            return self._draw_other() or Freeze(self._values.party())
        earlier, self._near_miss = self._near_miss, None
        if not (earlier or self._takings) and (other := self._draw_other()):
            return other
        self.calls += 1
        values = self._values
        sender = self._stranger if self._takings else None
        if earlier is None and self._moves and values.chance(22):
            # A second payment needs the same call again, and a higher bid a similar one.
            recent = self._stream.pick(self._moves[-3:]).action
            earlier = recent if isinstance(recent, Call) else None
        if earlier:
            return self._methods[earlier.contract, earlier.method].vary(earlier, values, sender)
        return self._stream.pick(self._weighted_methods).draw(values, sender)

    def _draw_other(self) -> Action | None:
        """Perhaps an action that is no call."""
        values = self._values
        if self._order_odds and values.chance(self._order_odds):
            return draw_order(values, self._moves)
        if self._fixing_odds and values.chance(self._fixing_odds):
            return draw_fixing(values)
        if self._scene.governed and values.chance(self._transfer_odds):
            return draw_transfer(values)
        return None

    def _note(self, receipt: Receipt) -> None:
        """Learn from an accepted move."""
        if receipt.data and receipt.data[-1][0] == RESULT:
            result = json.loads(receipt.data[-1][1], object_hook=_as_money)
            self._values.results.add(result, self._scene.parties)
        if self._stranger and self._takings:
            self._takings.add(receipt)
            self._look_for_gain(self._stranger, self._takings)

    def _look_for_gain(self, stranger: str, takings: Takings) -> None:
        calls = tuple(self._moves[self._moves_of_others :])
        amounts = takings.gained()
        if amounts and self.gain is None:
            before = tuple(self._moves[: self._moves_of_others])
            self.gain = Gain(stranger, amounts, self._bench.start, before, calls)
        if len(calls) >= MAX_STRANGERS_CALLS:
            mark, self._last_us = self._entrance
            self._bench.rewind(mark)
            del self._moves[self._moves_of_others :]
            self._takings = Takings(self._scene, stranger)


def _as_money(fields: dict[str, object]) -> object:
    match fields:
        case {"amount": str(amount), "asset": str(asset)} if amount.replace(".", "", 1).isdecimal():
            return Money(Decimal(amount), asset)
    return fields
