"""``explore`` searches the calls of contracts first: its finds, its report and its options."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest
from rich.console import Console

import chainsim as api
from chainsim.api import call_search
from chainsim.explore.calls import terminal
from chainsim.explore.sweep.outcome import Outcome
from chainsim.support import stopping
from tests.unit.cli import lockers

pytestmark = pytest.mark.slow

CODE = "contracts.box.code"
SCENARIO = f"""
schema = 6
duration = "5s"
consensus.signatures = "fast"
parties = ["ann", "bob"]
{CODE} = "{lockers.__name__}:Locker"
steps = [{{ issue = "90 USD", to = "ann" }}, {{ issue = "90 USD", to = "bob" }}]
"""
EXPLORE = ("explore", "box.toml", "--jobs", "1")


@pytest.fixture(autouse=True)
def scenario_file(chainsim):
    Path("box.toml").write_text(SCENARIO)


def using(*classes: str) -> str:
    return f"{CODE}={','.join(f'{lockers.__name__}:{name}' for name in classes)}"


def searched(name: str, **options):
    return api.sweep("box.toml", [using(name)], **{"seeds": 0, "calls": 200} | options)


def printed(search) -> str:
    """The report on a search, with single spaces between its words."""
    console = Console(width=200, color_system=None)
    with console.capture() as capture:
        console.print(terminal.render("box", search, "chainsim"))
    return " ".join(capture.get().split())


@pytest.mark.parametrize(
    ("name", "kind", "length", "code"),
    [
        ("Forgetful", "lost-hold", 2, 3),
        ("Unchecked", "exception", 1, 70),
        ("Deaf", "invariant", 2, 3),
    ],
)
def test_a_find_is_shrunk_skips_the_seeds_and_fails_until_it_is_repaired(
    chainsim, name, kind, length, code
):
    sweep = searched(name, seeds=5, calls=600)
    [find] = sweep.report.call_search.finds
    assert (find.kind, len(find.steps), find.is_confirmed) == (kind, length, True)
    assert (sweep.exit_code, sweep.report.runs, len(sweep.table)) == (code, 0, 1)
    assert chainsim("run", find.file).returncode == code
    assert chainsim("run", find.file, "--set", using("Locker")).returncode == 0


def test_a_find_that_a_full_run_does_not_repeat_is_neither_a_violation_nor_a_pass(monkeypatch):
    monkeypatch.setattr(call_search, "run_scenario", lambda *_, **__: Outcome(seed=1, found=()))
    sweep = searched("Forgetful")
    [find] = sweep.report.call_search.finds
    assert (find.is_confirmed, sweep.exit_code) == (False, 1)
    assert sweep.failures[0].startswith("not confirmed")


def test_an_edited_find_is_not_overwritten():
    [first] = searched("Unchecked").report.call_search.finds
    Path(first.file).write_text("# mine")
    [second] = searched("Unchecked").report.call_search.finds
    assert (Path(first.file).read_text(), Path(second.file).exists()) == ("# mine", True)
    assert second.file != first.file


def test_the_search_alone_passes_only_if_a_call_was_accepted():
    right, shut = searched("Locker"), searched("Shut")
    assert (right.exit_code, right.report.call_search.calls, shut.exit_code) == (0, 200, 1)
    [knock] = shut.report.call_search.methods
    assert (knock.accepted, knock.refused, knock.commonest_refusal) == (0, 200, "closed")


def test_the_table_shows_the_ledgers_refusal_beside_a_commoner_one_and_names_the_senders():
    search = searched("Overdrawn", calls=400).report.call_search
    methods = {method.name: method for method in search.methods}
    give, unlock = methods["box.give"], methods["box.unlock"]
    assert (give.commonest_refusal, give.commonest_ledger_refusal) == ("nothing to give", "E_FUNDS")
    assert (unlock.commonest_refusal, unlock.commonest_ledger_refusal) == ("nothing is locked", "")
    assert "ledger: E_FUNDS" in printed(search)
    assert set(search.senders) > {"ann", "bob"}
    assert f"the scenario only implies: {', '.join(search.senders)}" in printed(search)


def test_a_find_shows_each_failure_of_its_full_run():
    sweep = searched("Counting")
    [find] = sweep.report.call_search.finds
    [other] = find.other_failures
    assert ("has_each_hold" in find.detail, "lost hold" in other) == (True, True)
    assert other in printed(sweep.report.call_search)
    assert other in sweep.failures[0]


def test_a_find_lists_the_last_of_the_scenarios_own_steps_before_it_in_order_of_time():
    payments = ", ".join(['{ at = "4s", pay = "1 USD", from = "ann", to = "bob" }'] * 9)
    transfer = 'from = "bob", tx = "TRANSFER"'
    transfer += ', body = { source = "bob/cash", target = "ann/cash", amount = "1 USD" }'
    Path("box.toml").write_text(f"""{SCENARIO.replace('"5s"', '"60s"')}
        [[workload]]
        kind = "script"
        steps = [{{ at = "5s", {transfer} }}, {{ at = "59s", {transfer} }}]
        [[workload]]
        kind = "verbs"
        steps = [{payments}, {{ at = "50s", call = "box.lock(amount='1 USD')", by = "ann" }}]
    """)
    search = searched("Unchecked").report.call_search
    [find] = search.finds
    assert [step.text for step in find.own_steps] == [
        "issue 90 USD to ann",
        "issue 90 USD to bob",
        *["pay 1 USD from ann to bob"] * 9,
        "TRANSFER by bob",
    ]
    assert "own steps: (2 earlier steps) 4 s pay 1 USD from ann to bob" in printed(search)


def test_a_strangers_gain_is_printed_within_80_columns_and_is_no_failure(chainsim):
    done = chainsim(
        *EXPLORE, "--set", using("Open"), "--seeds", "0", "--calls", "3000", COLUMNS="80"
    )
    assert done.returncode == 0, done.stderr
    assert "by its own calls alone: box.take()" in " ".join(done.stdout.split())
    assert max(map(len, done.stdout.splitlines())) <= 80


def test_each_varied_contract_has_its_search_in_json_and_junit(chainsim):
    options = "--calls", "200", "--json", "--junit", "out.xml"
    done = chainsim(*EXPLORE, "--vary", using("Forgetful", "Locker"), *options)
    sweeps = json.loads(done.stdout)["sweeps"]
    assert [(sweep["exit_code"], sweep["runs"]) for sweep in sweeps] == [(3, 0), (0, 0)]
    cases = ElementTree.parse("out.xml").iter("testcase")
    assert [(case.get("name"), [child.tag for child in case]) for case in cases] == [
        ("calls", ["failure"]),
        ("run", ["skipped"]),
        ("calls", []),
        ("run", ["skipped"]),
    ]
    assert done.returncode == 3


def test_the_seeds_follow_a_search_without_a_find():
    report = searched("Locker", seeds=1, strategy="ledger").report
    assert (report.call_search.calls, report.runs, report.exit_code) == (200, 1, 0)


@pytest.mark.parametrize(
    "options", ["--seeds 1 --calls 0", "--seeds 0:1", "--seeds 1 --strategy swarm"]
)
def test_a_narrowed_sweep_searches_no_calls(chainsim, options):
    # The time is up at once, which spares the seeds.
    done = chainsim(*EXPLORE, *options.split(), "--time", "1ms", "--json")
    assert json.loads(done.stdout)["sweeps"][0]["call_search"] is None


@pytest.mark.parametrize(
    "command",
    ["box.toml --seeds 0 --calls 0", "quick --seeds 0", "quick --calls 5", "box.toml --calls -1"],
)
def test_options_that_leave_nothing_to_search_are_refused(chainsim, command):
    assert chainsim("explore", *command.split()).returncode == 2


def test_ctrl_c_keeps_the_counts_and_begins_no_seed(monkeypatch):
    search = call_search.search

    def interrupted(*arguments, **options):
        return search(*arguments, **options | {"on_progress": lambda *_: stopping.interrupt()})

    monkeypatch.setattr(call_search, "search", interrupted)
    with stopping.interrupt_scope():
        report = searched("Locker", seeds=5, calls=10**6).report
    assert (report.exit_code, report.seeds_skipped) == (130, True)
    assert 0 < report.call_search.calls < 10**6
