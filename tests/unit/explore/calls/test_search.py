"""The search of calls finds each kind of failure, with the kind of move that it needs."""

import pytest
from msgspec.structs import replace

from chainsim.explore.calls import search as searching
from chainsim.explore.calls.bench import ENDLESS_LOOP, Bench
from chainsim.explore.calls.moves import Call, Fixing, Freeze, Move, Seizure, Transfer
from chainsim.explore.calls.results import Failure
from chainsim.explore.calls.search import search
from chainsim.explore.calls.starts import starts_of
from chainsim.support.guard import TIMEOUT_VARIABLE
from nodes.ledger.contracts.money import Money
from scenarios.loader import load_text

MARKET = """
schema = 6
name = "market"
duration = "20s"
calendar.start = 2027-03-01
contracts.box.code = "tests.unit.explore.calls.searched:{kind}"
steps = [{{ pay = "1 USD", from = "ann", to = "bob" }}, {steps}]
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  {{ id = "ministry", role = "ministry", balance = ["1m USD"] }},
  {{ id = "central-bank", role = "central-bank" }},
  {{ id = "regulator", role = "licensor" }},
  {{ id = "ann", role = "bank", balance = ["1000 USD", "1000 USD BOND"] }},
  {{ id = "bob", role = "bank", balance = ["1000 USD"] }},
]
[[genesis.series]]
id = "BOND"
instrument = "bond"
coupon = "7%"
issue_date = 2026-03-04
maturity_date = 2027-03-04
{series}
"""
PUT = """{ call = "box.put(amount='5 USD')", by = "ann" },"""


def market(kind, steps="", series=""):
    return load_text(MARKET.format(kind=kind, steps=steps, series=series))


def only_find(scenario, calls=400):
    """The one find of a search, after a check that its sequence fails again."""
    [find] = search(scenario, calls=calls).finds
    assert Bench(find.start).play(find.moves).failure == find.failure
    return find


def test_a_right_contract_has_counts_and_neither_a_find_nor_a_gain():
    result = search(market("Locker"), calls=400)
    assert (result.calls, result.finds, result.gain) == (400, (), None)
    assert sum(each.accepted + each.refused for each in result.methods.values()) == 400
    assert set(result.methods["box.take"].refusals) == {"empty"}
    assert {"ann", "bob"} <= set(result.methods["box.take"].accepted_by)


def test_an_overwritten_hold_is_found_as_lost():
    assert only_find(market("Forgetful")).failure == Failure("lost-hold", "box.lost-hold")


@pytest.mark.parametrize(
    ("kind", "invariant", "last"),
    [("Trusting", "is_covered", Freeze | Seizure), ("Repriced", "is_at_par", Fixing)],
)
def test_the_authorities_break_an_invariant_that_ignores_them(kind, invariant, last):
    find = only_find(replace(market(kind), seed=2), calls=600)
    assert find.failure == Failure("invariant", f"box.{invariant}")
    assert isinstance(find.moves[-1].action, last)


def test_time_passes_until_a_redemption_that_the_scenario_does_not_plan():
    assert only_find(market("Redeemed")).failure == Failure("invariant", "box.has_bonds")


def test_time_jumps_to_just_after_a_length_of_time_in_the_code():
    assert only_find(market("Late"), calls=1000).failure.name.startswith("AssertionError")


def test_a_contract_without_calls_gets_transfers_of_its_series():
    find = only_find(market("Hooked", series='contract = "box"'), calls=100)
    assert isinstance(find.moves[-1].action, Transfer)


def test_an_argument_that_nobody_can_guess_comes_from_the_scenario():
    steps = """{ call = "box.reveal(secret='opensesame')", by = "ann" }"""
    assert only_find(market("Sealed", steps)).moves[-1].action.arguments == {"secret": "opensesame"}


def test_nested_annotations_get_only_values_of_their_types():
    counts = search(market("Typed"), calls=100).methods["box.take"]
    assert (counts.accepted, counts.refused) == (100, 0)


def test_a_missing_permission_is_a_strangers_gain_and_no_failure():
    result = search(market("Unguarded"), calls=1500)
    assert result.finds == ()
    assert [(move.action.method, move.action.by) for move in result.gain.calls] == [
        ("take", result.gain.party)
    ]


def test_a_failure_of_the_scenarios_own_steps_ends_the_search_without_calls():
    result = search(market("Forgetful", PUT * 2))
    assert (result.calls, [find.moves for find in result.finds]) == (0, [()])


def test_an_endless_loop_ends_the_search(monkeypatch):
    scenario = market("Endless")
    monkeypatch.setenv(TIMEOUT_VARIABLE, "0.1")
    result = search(scenario)
    assert (result.calls, [find.failure for find in result.finds]) == (1, [ENDLESS_LOOP])


def test_starts_range_from_before_the_first_call_to_after_the_last():
    take = '{ call = "box.take()", by = "ann" }'
    assert [len(Bench(start).rows) for start in starts_of(market("Locker", PUT + take))] == [
        0,
        1,
        0,
    ]


def test_a_played_sequence_is_taken_back():
    bench = Bench(starts_of(market("Locker"))[0])
    before = bench.ledger.entries()
    put = Move(Call("box", "put", {"amount": Money(5, "USD")}, "ann"), wait_us=10**12)
    played = bench.play([put, put])
    assert (played.accepted, played.numbers) == ((True, False), ((1,), ()))
    assert bench.ledger.entries() == before


@pytest.mark.slow
def test_workers_give_the_result_of_one_job(monkeypatch):
    monkeypatch.setattr(searching, "CHUNK_CALLS", 200)
    monkeypatch.setattr(searching, "WORTH_WORKERS_S", 0)
    scenario = market("Forgetful", PUT)
    alone = search(scenario, calls=700)
    run, chunks_here = searching.Searcher.run, []
    monkeypatch.setattr(
        searching.Searcher, "run", lambda self, chunk: chunks_here.append(chunk) or run(self, chunk)
    )
    shared = search(scenario, calls=700, jobs=2)
    assert len(chunks_here) == 1
    assert replace(shared, cpu_seconds=0) == replace(alone, cpu_seconds=0)
