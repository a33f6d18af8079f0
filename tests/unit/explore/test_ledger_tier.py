"""The strategy ``ledger``: what it draws, what it finds, and how a failure is repeated."""

import json
import shlex
from datetime import date

import msgspec
import pytest
from msgspec import inspect

from chainsim.explore.generate.market import extremes
from chainsim.explore.generate.market.fields import Fields
from chainsim.explore.generate.market.ledger import as_script, ledger
from chainsim.explore.sweep.coverage import optional_fields
from chainsim.explore.sweep.ledger_run import Disturbance, needed_disturbances, run_on_ledger
from chainsim.simulation.patching import swapped
from chainsim.support import stopping
from nodes.ledger import transactions as tx
from nodes.ledger.execution import Ledger
from nodes.ledger.request_checks import references
from nodes.ledger.store.state import State
from scenarios.loader import brief_toml, load, load_text
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.ledger.samples import SAMPLES
from tests.unit.ledger.support import Desk

BASE = load("explore-money")


def explore(chainsim, *arguments):
    result = chainsim("explore", *arguments, "--stop-on-failure", "--json")
    return result.returncode, json.loads(result.stdout)["sweeps"][0]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sized(1, 3)))
def test_ledger_only_run_gives_the_same_blocks_from_its_saved_scenario_and_as_a_script(seed):
    drawn = ledger(BASE, seed)
    first = run_on_ledger(drawn)
    assert first.found == ()
    assert first.transactions > first.height > 10
    for scenario in (drawn, as_script(drawn)):
        assert run_on_ledger(ledger(load_text(brief_toml(scenario)), seed)).digest == first.digest


def leaves(value, path=""):
    """The (path, value) of each field below a value, with the items of a list under one path."""
    if isinstance(value, msgspec.Struct):
        for name in value.__struct_fields__:
            inner = getattr(value, name)
            yield f"{path}.{name}", inner
            yield from leaves(inner, f"{path}.{name}")
    elif isinstance(value, tuple):
        for item in value:
            yield from leaves(item, path)


def paths(type_, path=""):
    """The path of each field that a schema has, at any depth."""
    for field in getattr(type_, "fields", ()):
        yield f"{path}.{field.name}"
        yield from paths(field.type, f"{path}.{field.name}")
    inner = (getattr(type_, name, None) for name in ("type", "item_type"))
    for each in (*filter(None, inner), *getattr(type_, "types", ())):
        yield from paths(each, path)


@pytest.mark.parametrize("kind", tx.BODIES)
def test_every_field_of_every_transaction_gets_several_values(kind):
    fields = Fields(Stream(1, kind), [], [5])
    wanted = set(paths(inspect.type_info(tx.BODIES[kind])))
    first = {}
    for make in SAMPLES[kind]:  # Fields that exclude each other have a sample each.
        _, body, _ = make(Desk())
        for _ in range(60 * len(wanted) ** 2 // 8 + 40):
            body = fields.varied(body)
            wanted -= {path for path, it in leaves(body) if first.setdefault(path, it) != it}
            if not wanted:
                return
    pytest.fail(f"no generator varies {sorted(wanted)}")


@pytest.mark.slow
def test_generated_transactions_use_every_optional_field_and_every_weekday():
    seen = {name for seed in range(8) for name in run_on_ledger(ledger(BASE, seed)).coverage}
    assert {"field:reference", "field:approvals"} < set(optional_fields()) <= seen
    fields, monday = Fields(Stream(1, "dates"), [], []), tx.DayOpen(date=date(2025, 7, 7))
    assert {fields.varied(monday).date.weekday() for _ in range(99)} == set(range(7))


@pytest.mark.slow
def test_sweep_lists_the_transactions_and_fields_that_it_never_saw(chainsim):
    only = 'workload[0].features=["payments", "buybacks"]'
    options = ("--strategy=ledger", "--seeds=1", "--set", only)
    with swapped((extremes, "VARIANT_ODDS", 10**9)):  # variants of any step may state units
        _, found = explore(chainsim, "explore-money", *options)
    seen, unseen = found["coverage"], found["never_seen"]
    assert "tx:CASH_MINT" in seen
    assert "field:CASH_MINT.physical" in {*seen} ^ {*unseen}
    assert "field:units" in unseen
    assert not [name for name in unseen if "AUCTION" in name or name.startswith("fault:")]


@pytest.mark.slow
def test_bug_that_ignores_payment_references_shrinks_to_a_scenario_that_run_reproduces(chainsim):
    with swapped((references, "check", lambda *_: None)):
        code, found = explore(chainsim, "explore-money", "--strategy=ledger", "--seeds=1:21")
        [group] = found["groups"]
        assert (code, group["ledger_only"], group["repeat"]) == (3, True, "")
        [script] = load(group["shrunk"]).workload
        assert len(script.steps) <= 3
        assert chainsim("run", group["shrunk"]).returncode == 3
    assert chainsim("run", group["shrunk"]).returncode == 0


@pytest.mark.slow
def test_plain_sweep_finds_a_bug_in_snapshots_and_names_the_command_that_repeats_it(chainsim):
    def install(self, height, time_us, entries, replies):
        real(self, height, time_us, entries, replies)
        self._state.values.pop(("day",), None)

    real = Ledger.install
    with swapped((Ledger, "install", install)):
        options = ("--kinds=slow", "--set=explore.byzantine=0", "--seeds=5")
        code, found = explore(chainsim, "explore-money", *options)
        [group] = found["groups"]
        assert (code, group["ledger_only"], group["run_dir"]) == (3, True, "")
        small = load(group["shrunk"])
        assert needed_disturbances(run_on_ledger(small).failure(), small) == [Disturbance.SNAPSHOTS]
        assert small.duration >= small.workload[0].steps[-1].at + 1_000_000
        command = shlex.split(group["repeat"])
        repeat = command[command.index("explore") + 1 :]
        assert explore(chainsim, *repeat, "--no-shrink")[1]["groups"][0]["check"] == group["check"]
    assert explore(chainsim, *repeat)[0] == 0


@pytest.mark.slow
def test_ledger_state_check_detects_an_ended_trade_left_in_an_index():
    with swapped((State, "_leave", lambda *_: None)):
        found = (it for seed in range(9) for it in run_on_ledger(ledger(BASE, seed)).found)
        assert any(it.check == "ledger-state" and "index" in it.detail for it in found)


def test_ledger_strategy_refuses_the_option_that_selects_fault_kinds(chainsim):
    result = chainsim("explore", "explore-money", "--strategy=ledger", "--kinds=crash")
    assert (result.returncode, "draws no faults" in result.stderr) == (2, True)


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["ledger", "random"])
def test_endless_loop_is_reported_as_a_failure_with_its_code_location(
    chainsim, monkeypatch, strategy
):
    def spin(*_):
        while True:
            pass

    monkeypatch.setattr(stopping, "TICK_S", 0.002)
    with swapped((Ledger, "execute_block", spin)):
        code, found = explore(chainsim, "explore-twins", "--strategy", strategy, "--no-shrink")
    [group] = found["groups"]
    assert (code, group["category"]) == (70, "endless-loop")
    assert "spin (test_ledger_tier.py" in group["detail"]
