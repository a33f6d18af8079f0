"""Shrinking a sequence of calls, against small models of a failing contract."""

from collections.abc import Callable
from decimal import Decimal
from itertools import cycle

from chainsim.explore.calls.moves import Call, Move
from chainsim.explore.calls.results import Failure, Played, RawFind, Start
from chainsim.explore.calls.shrinking import shrink
from nodes.ledger.contracts.money import Money
from scenarios.loader import load

FAILURE = Failure("invariant", "box.holds")
START = Start(load("quick"), time_us=1_000_000, pace_us=500_000)

type Model = Callable[[list[tuple[int, Call]]], bool]
"""Whether the contract fails after these calls, each with the time of its block."""


def move(method: str, wait_us: int = 0, **arguments: object) -> Move:
    return Move(Call("box", method, arguments, "ann"), wait_us)


def shrunk(fails: Model, *moves: Move) -> tuple[Move, ...]:
    def play(sequence, delays_us):
        done = []
        for at_us, delay_us, each in zip(START.times_us(sequence), cycle(delays_us), sequence):
            done.append((at_us + delay_us, each.action))
            if fails(done):
                return Played(FAILURE, (True,) * len(done), ())
        return Played(None, (True,) * len(done), ())

    assert play(moves, (0,)).failure
    return shrink(RawFind(START, moves, FAILURE), play).moves


def test_arguments_follow_the_serial_numbers_of_removed_calls():
    def fails(done):
        kinds = [call.arguments["kind"] for _, call in done if call.method == "open"]
        return any(call.arguments.get("deal") in bad_deals(kinds) for _, call in done)

    def bad_deals(kinds):
        return [number for number, kind in enumerate(kinds, 1) if kind == "bad"]

    good, bad = move("open", kind="good"), move("open", kind="bad")
    assert shrunk(fails, good, good, good, bad, move("close", deal=4)) == (
        bad,
        move("close", deal=1),
    )


def test_amounts_are_merged_and_rounded():
    def fails(done):
        return sum(call.arguments["amount"].amount for _, call in done) > 100

    deposits = [move("put", amount=Money(Decimal("37.41"), "USD"))] * 3
    assert shrunk(fails, *deposits) == (move("put", amount=Money(200, "USD")),)


def test_a_wait_keeps_a_margin_to_the_deadline_that_it_passes():
    def fails(done):
        opened = [at_us for at_us, call in done if call.method == "open"]
        at_us, last = done[-1]
        return last.method == "close" and bool(opened) and at_us > opened[0] + 7_000_000

    moves = shrunk(fails, move("open"), move("other", 3_000_000), move("close", 3_000_001))
    opened_us, closed_us = START.times_us(moves)
    assert 7_100_000 <= closed_us - opened_us <= 10_000_000
