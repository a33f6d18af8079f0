"""The ``:`` prompt: verbs, faults and heal, and that a saved run repeats them."""

import re

import pytest
from msgspec import to_builtins
from msgspec.structs import replace

from chainsim import load as loaded
from chainsim.dashboard.actions.command_syntax import COMMANDS
from chainsim.dashboard.actions.live_faults import CRASH, FaultSwitch
from chainsim.dashboard.app import App
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.prompt import PASTE
from chainsim.dashboard.model.scene import Statement
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.trace.recorder import Recorder
from scenarios.loader import load, load_text
from scenarios.syntax.changes import Purpose
from tests.simulation.steps.offer_market import market as offers_market
from tests.simulation.steps.offer_market import order
from tests.simulation.steps.role_market import travelling
from tests.simulation.steps.second_accounts import SALE, document
from tests.unit.dashboard.support import (
    EVENING,
    HOUR_US,
    PAYMENT,
    box,
    finish,
    in_view,
    live,
    press,
    screen,
    tile,
    until,
    unwatched,
)

pytestmark = pytest.mark.slow

PAY = "pay 10 USD from bank-a to bank-b"
SPLIT = "split ministry,central-bank"


def market(at_us: int = 3_000_000) -> App:
    settings = ["workload[0].stop=4s", "duration=20s", "consensus.signatures=fast"]
    app = App(live(load("sandbox", settings)), 1_000)
    until(app.run, at_us)
    return app


def command(app: App, line: str, then_us: int = 0) -> str:
    """Types a command, runs on, and returns the screen as one line."""
    press(app, ":", *line, "enter")
    until(app.run, app.run.now_us + then_us)
    return " ".join(screen(app, 80, 24).split())


def assert_repeats(app: App, exit_code: int = 0) -> None:
    watched, saved = finish(app.run), unwatched(app.run.scenario)
    assert (watched.digest, watched.exit_code) == (saved.digest, saved.exit_code)
    assert watched.exit_code == exit_code


@pytest.mark.parametrize(
    ("line", "shown"),
    [
        (PAY, "✓ final in block"),
        ('Send amount="10.00 USD" to=bank-b from = bank-a', "✓ final in block"),
        ("issue 1000 USD BOND to bank-a price 99.5", "✓ final in block"),
        ("issue 1000 USD BOND to bank-a price 0.5%", "✓ final in block"),
        ("sell 100 USD BOND from bank-a to bank-b for 99 USD", "✓ final in block"),
        ("redeem 1 oz GOLD from bank-a", "✓ final in block"),
        ("freeze bank-a; unfreeze bank-a", "unfreeze bank-a: ✓"),
        ("pay 5 million USD from bank-a to bank-b", "refused in block"),
        (f"{SPLIT}; heal; {PAY}", "✓ final in block"),
        (f"crash v2,v3; heal v2; {PAY}", "✓ final in block"),
        (f"{PAY}; equivocate leader", "byzantine of ministry"),
        ("crash exchange-b when=executed when.count=40 for 1s", "from its event on"),
    ],
)
@pytest.mark.usefixtures("without_summary_runs")
def test_a_command_shows_its_result_and_is_saved(line: str, shown: str) -> None:
    app = market()
    text = command(app, line, 5_000_000)
    assert shown in text
    assert "q quit" in text
    assert_repeats(app)


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("pya 10 USD", 'did you mean "pay"'),
        ("pay", "expected one value after `pay`"),
        ("pay 10 USD from bank-a", "`to` is missing"),
        ("pay 10 USD from bank-a to bnk-b", 'did you mean "bank-b"'),
        ("issue 1000 USD BOND to bank-a price 0.995", 'write "0.995%" for that'),
        ("crash minstry", 'did you mean "ministry"'),
        ("crash ministry at=1s", "in the past"),
        ("heal", "no such fault is active"),
    ],
)
def test_a_mistake_keeps_the_line_and_changes_nothing(line: str, reason: str) -> None:
    app = App(live(load("sandbox")), 1_000)
    until(app.run, 1_000_000)
    before, text = app.run.scenario, command(app, line)
    assert reason in text
    assert text.endswith(f": {line}")
    assert (app.run.scenario, app.run.undo()) == (before, None)


def test_the_prompt_shows_examples_completes_and_edits() -> None:
    app = market()
    press(app, ":")
    assert PAY in screen(app, 80, 24)
    press(app, *"pay 1 U", "tab", "f", "tab", "b", "tab", *"a t", "tab", *"bank-b")
    press(app, "home", *["right"] * 5, "0", "enter", ":", "up")
    assert screen(app, 80, 24).endswith(f": {PAY}\n")
    press(app, "ctrl-u", *"partit", "tab", "g", "tab", *"mi", "tab", *"/ex", "tab")
    assert screen(app, 80, 24).endswith("exchange-b\n : partition groups=ministry/exchange-\n")


def test_a_repeated_reference_is_not_shown_as_a_second_payment() -> None:
    app = market()
    command(app, f"{PAY} reference x", 100_000)
    assert "already paid" in command(app, f"{PAY} reference x", 1_000_000)


def test_pasted_lines_are_no_keys_and_wait_for_enter() -> None:
    app = market()
    press(app, f"{PASTE}{PAY}\r\ncrash\tministry\n")
    assert (app.run.recording.verbs, app.run.live_faults) == ([], ())
    press(app, "enter")
    assert (len(app.run.recording.verbs), len(app.run.live_faults)) == (1, 1)


def test_a_verb_after_a_rewind_precedes_later_ones_and_is_undone_first() -> None:
    app = market()
    command(app, PAY)
    digest = finish(app.run).digest
    press(app, *"g2", "enter")
    assert "freeze bank-a: due at" in command(app, "freeze bank-a")
    assert_repeats(app)
    assert "✗" in app.scene().receipts[0][0]
    press(app, "u")
    assert finish(app.run).digest == digest


@pytest.mark.parametrize("settings", [["stop_early=true"], ["stop_early=false", "duration=5s"]])
def test_a_command_continues_a_finished_run(settings: list[str]) -> None:
    app = App(live(load("sandbox", ["workload[0].stop=3s", *settings])), 1_000)
    finish(app.run)
    assert "✓ final" in command(app, PAY, 2_000_000)
    assert not app.run.over
    assert_repeats(app)


def test_a_verb_interrupts_skipped_hours_and_waits_for_its_crashed_sender() -> None:
    app = App(live(load_text(EVENING + PAYMENT.format("10:00", 5))), 1_000)
    until(app.run, 12 * HOUR_US)
    assert "✓ final" in command(app, "pay 1 EUR from oak to ash", 4 * HOUR_US + 10**6)
    assert "WAITING since" in command(app, "pay 2 EUR from ash to oak", HOUR_US // 4)
    assert tile(screen(app, 80, 24), "money") == "SAFE; 2 EUR waiting"
    assert "✓ final" in command(app, "heal ash", HOUR_US // 4)
    assert_repeats(app)


@pytest.mark.usefixtures("without_summary_runs")
def test_a_typed_command_drops_the_shipped_expectations() -> None:
    own_expect = load("quick", purpose=Purpose.TYPED).expect
    app = App(LiveRun(load("quick"), Recorder, own_expect=own_expect), 1_000)
    command(app, "crash primary for 5s")
    assert_repeats(app)


@pytest.mark.parametrize("key", "?:f")
def test_the_run_waits_while_the_user_reads_or_types(key: str) -> None:
    app = App(live(), None)
    app.press(key)
    app.tick(1 << 62)
    assert app.run.now_us == 0
    app.press("escape")
    app.tick(1 << 62)
    assert app.run.over


def test_a_replay_and_a_run_without_accounts_refuse_a_payment() -> None:
    bare = 'schema = 6\nname = "bare"\nduration = "1s"\nvalidators = 4\n'
    bare += 'workload = [{ kind = "requests", rate = "5/s", start = "0s", stop = "1s" }]'
    assert "has no accounts" in command(App(live(load_text(bare)), None), PAY)
    replay = App(live(), None, replay=lambda _: Statement("", "good", ""))
    press(replay, PASTE + PAY)
    assert "a replay accepts no commands" in screen(replay, 80, 24)


def stored(run: LiveRun) -> object:
    """The summary and the plan of a run, once it is finished."""
    summary = summarise(run.scenario, finish(run), 0, "", code={})
    return to_builtins(summary), [replace(step, verb=None) for step in run.simulation.plan]


def test_verbs_join_the_running_simulation_as_if_the_file_had_them() -> None:
    app = in_view(market(at_us=1_200_000), "market")  # its own ordered steps are yet to come
    command(app, "pay 1 USD from mallory to bank-a", 100_000)
    command(app, f"{SPLIT}; sell 100 USD BOND from bank-a to bank-b for 99 USD")
    command(app, PAY)
    assert " 10 USD Bank A to Bank B" in drawn(app)
    saved = App(live(app.run.scenario), 1_000)
    for each in (app, saved):
        until(each.run, 9_000_000)
    assert "WAITING 10 USD Bank A to Bank B due 03-02 00:00" in drawn(app)
    assert drawn(app) == drawn(in_view(saved, "market"))
    for each in (app, saved):
        command(each, "heal")
    assert stored(app.run) == stored(saved.run)
    assert app.run.executions == 1
    assert_repeats(app)


def drawn(app: App) -> str:
    """A large frame as one line, without its foot; a saved run has no typed receipts."""
    app.player.playing = False
    return " ".join(" ".join(screen(app, 100, 90).splitlines()[:-12]).split())


@pytest.mark.parametrize("at_us", [500_000, 1_500_000, 3_000_000])
def test_typed_issues_of_gold_and_the_scenarios_own_are_all_backed(at_us: int) -> None:
    app = market(at_us)
    command(app, "issue 5 oz GOLD to bank-b; issue 7 oz GOLD to bank-a")
    steps = finish(app.run).measures.tables.requests.planned
    assert [step.code for step in steps if step.type == "COMMODITY_MINT"] == ["OK"] * 3


def test_the_first_frames_show_running_validators_seconds_and_no_rate() -> None:
    app = in_view(market(at_us=0), "market")
    assert "4 vote, need 3" in drawn(app)
    press(app, "tab")
    for at_us in (0, 50_000, 500_000, 1_050_000):
        until(app.run, at_us)
        assert "under 1/h" not in screen(app, 160, 45)
    press(in_view(app, "market"), *"g3", "enter")
    assert "00:00:02 ✓ 100,000 USD Bank" in drawn(app)


def test_a_small_payment_leads_the_latest_deals() -> None:
    assert "┤ │ 00:00:05 ✓ 10 USD Bank A to Bank B" in command(
        in_view(market(5_000_000), "market"), PAY, 1_000_000
    )


def test_stranger_replaces_a_validator_at_the_prompt() -> None:
    app = market()
    assert "first `admit` another" in command(app, "expel exchange-b", 1_000_000)
    command(app, "onboard htx as exchange country SG city dubai")
    command(app, "add-validator node=htx")
    assert "exchange-b no longer votes" in command(app, "remove-validator v3", 15_000_000)
    command(app, "crash exchange-a")
    assert "✓ final" in command(app, PAY, 1_000_000).rpartition("pay 10")[2]
    assert_repeats(app)


def test_settings_are_changed_at_the_prompt() -> None:
    app = market()
    for line, shown in (
        ("request_timeout=0s", "request_timeout: expected a duration"),
        ("leader=ministry", 'did you mean "leaders"'),
        ("5s", "such as request_timeout=5s"),
    ):
        assert shown in command(app, f"configure {line}")
        press(app, "escape")
    assert app.run.recording.verbs == []
    assert "only ministry may lead" in command(app, "configure leaders=v0")
    text = command(app, "configure block_interval 3s leaders=role:central-bank, v0", 15_000_000)
    assert "the new settings are in force" in text.rpartition("block_interval=3s")[2]
    settings = app.run.model.committee.settings
    assert settings.leaders == ("central-bank", "ministry")
    assert (settings.block_interval_us, settings.request_timeout_us) == (3_000_000, 6_000_000)
    command(app, "configure leaders=all", 15_000_000)
    assert app.run.model.committee.listed_leaders == ()
    assert_repeats(app)


def test_the_screen_follows_a_candidate_until_it_fails_and_is_expelled() -> None:
    app = App(live(load("sandbox", ["workload[0].stop=3s", "consensus.signatures=fast"])), 1_000)
    text = command(app, "admit zed; isolate zed", 5_000_000)
    assert "↓ 1 more candidate, cut off" in screen(app, 100, 60)
    assert "waits for zed to catch up" in screen(in_view(app, "market"), 100, 60)
    in_view(app, "programme")
    assert "zed must catch up before its seat is voted" in text
    text = command(app, "heal; crash zed", 60_000_000)
    assert "zed had not caught up when its admission ended" in text
    assert "candidate" not in text
    assert "✓ no transaction was needed; zed had no seat" in command(app, "expel zed", 1_000_000)
    assert_repeats(app)


def test_a_typed_payment_meets_the_travel_rule_with_its_data() -> None:
    app = App(live(loaded(travelling([{"at": "9s", "freeze": "ida"}]))), 1_000)
    pay = "pay 100 USD from bourse to other"
    assert "hash is needed" in command(app, pay, 2_000_000)
    assert "✓ final in block" in command(app, f'{pay} travel_data "Ann to Bob"', 2_000_000)
    assert_repeats(app)


def test_a_typed_deal_states_its_cash_accounts() -> None:
    app = App(live(loaded(document(SALE))), 1_000)
    sale = "sell 100 USD BOND from ida/safe to south for 90 USD"
    assert "✓ final in block" in command(app, f"{sale} proceeds_to ida/till", 2_000_000)
    assert app.run.recording.verbs[0].proceeds_to == "ida/till"
    assert_repeats(app, exit_code=1)  # The typed sale has taken the bonds of the scenario's own.
    assert '"ida/till" belongs to ida' in command(app, f"{sale} pay_from=ida/till", 0)


def test_a_typed_issue_that_shares_its_offer_says_what_arrived() -> None:
    app = App(live(loaded(offers_market([order(5050, "ivo", "ivo/cash")]))), 1_000)
    until(app.run, 5_000_000)
    assert "✗ only 500.00 USD of B0 arrived" in command(app, "issue 1000 USD B0 to ida", 2_000_000)


def revived() -> App:
    """A market in which a validator was crashed without an end, and then restarted."""
    app = market(1_000_000)
    command(app, "crash exchange-b", 500_000)
    command(app, "restart exchange-b", 1_000_000)
    return app


def test_heal_leaves_a_crash_that_a_restart_has_ended() -> None:
    app = revived()
    command(app, SPLIT, 500_000)
    assert "00:00:03.000001: partition" in command(app, "heal")
    assert app.run.scenario.faults[0].until is None
    assert "no such fault is active" in command(app, "heal crash", 100_000)


def test_heal_ends_a_second_crash_of_a_restarted_validator() -> None:
    app = revived()
    command(app, "crash exchange-b", 500_000)
    command(app, "heal", 500_000)
    assert [fault.until for fault in app.run.scenario.faults] == [None, None, 3_000_001]
    assert app.run.simulation.world.network.hosts["exchange-b"].up
    assert_repeats(app)


def test_crash_key_crashes_a_restarted_validator_again() -> None:
    app = revived()
    FaultSwitch(app.run).switch(CRASH, "exchange-b")
    until(app.run, 3_000_000)
    assert not app.run.simulation.world.network.hosts["exchange-b"].up


def test_entry_of_a_crash_ends_with_the_restart_that_has_ended_it() -> None:
    assert re.search(r" down [\d.]+ m?s$", box(screen(revived(), 200, 60), "history")[0])


def test_help_command_lists_all_commands_on_the_page_that_it_opens() -> None:
    assert set(COMMANDS) <= set(re.split("[ ,]+", command(market(0), "help")))
