"""The story blames a fault only for what it added, and judges recovery on the outage's day."""

import re

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.report.wording.summary.overview import overview_of
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from nodes.byzantine import BEHAVIOURS
from scenarios.loader import load_text
from tests.points import WITH_BASELINE
from tests.simulation.stories.event_table import rows
from tests.unit.cli.printed import full, told

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

MARKET = """
schema = 6
name = "blame"
duration = 2027-03-03T20:00:00
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }
consensus.signatures = "fast"
validators = [
  { id = "v0", city = "north" }, { id = "v1", city = "north" },
  { id = "v2", city = "south" }, { id = "v3", city = "west" },
]
network.latency = { kind = "constant", value = "5ms" }
[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "cb", role = "central-bank", city = "west" }, { id = "ash", role = "bank", city = "west" },
  { id = "elm", role = "bank", city = "west" }, { id = "oak", role = "bank", city = "west" },
]
accounts = [
  { id = "ash/cash", owner = "ash", balance = ["900.00 EUR"] },
  { id = "elm/cash", owner = "elm" },
  { id = "oak/cash", owner = "oak", balance = ["900.00 EUR"] },
]
[[workload]]
kind = "days"
[[workload]]
kind = "script"
"""
NETWORK = "city:north"


def pay(at, payer, payee, euros, tx="PAYMENT_QUEUE"):
    body = f'source = "{payer}/cash", target = "{payee}/cash", amount = "{euros}.00 EUR"'
    step = f'at = 2027-03-0{at}:00\nfrom = "{payer}"\ntx = "{tx}"\nbody = {{ {body} }}'
    return f"[[workload.steps]]\n{step}\n"


def crash(at, node, length):
    return f'[[faults]]\nkind = "crash"\nnode = "{node}"\nat = 2027-03-0{at}:00\nfor = "{length}"\n'


def run(*parts, base=MARKET, is_compared=True):
    scenario = load_text(base + "".join(parts), overrides=[WITH_BASELINE] if is_compared else [])
    return summarise(scenario, build(scenario, memoise=True).run(), 0)


def objectives(summary):
    return [objective.is_met for objective in overview_of(summary).story.recovery.objectives]


def as_stored_by_an_older_release(summary):
    money = replace(summary.money, setbacks=UNSET, hold_ups=())
    return replace(summary, highlights=None, settlements=money)


def test_money_held_up_since_an_earlier_day_is_no_share_of_the_day_of_the_peak():
    stuck = pay("1T16:00", "oak", "ash", 77, "TRANSFER") + pay("2T09:30", "oak", "ash", 10)
    summary = run(stuck, pay("2T14:00", "ash", "elm", 90), crash("1T15:00", "oak", "20h"))
    assert summary.money.hold_up().carried_over == 77_00
    assert "held up 87.00 EUR at the worst moment; it waited up to 19 h (" in told(summary)


def test_payment_that_is_late_anyway_counts_on_the_day_when_it_was_due():
    overnight = pay("1T12:00", "elm", "oak", 60) + pay("2T10:00", "ash", "elm", 200)
    story = told(run(overnight, pay("1T16:30", "ash", "oak", 40), crash("1T16:00", NETWORK, "90m")))
    assert "held up 40.00 EUR at the worst moment; it waited up to 1 h |" in story
    held = run(overnight, crash("2T09:30", NETWORK, "1h")).money.hold_up()
    assert (held.value_held_up, held.day_value, held.carried_over) == (260_00, 200_00, 60_00)


def test_a_deadline_after_the_end_of_the_run_is_not_told_as_missed():
    base = MARKET.replace("03T20:00", "01T12:00")
    story = told(run(pay("1T10:00", "elm", "oak", 25), base=base, is_compared=False))
    assert "25.00 EUR remained open" in story
    assert "extension" not in story


def test_a_far_longer_wait_outside_the_peak_is_told():
    monday = pay("1T11:00", "oak", "ash", 20) + pay("1T13:00", "oak", "ash", 40)
    faults = crash("1T10:00", "oak", "4h") + crash("2T09:55", "oak", "10m")
    story = told(run(monday, pay("2T10:00", "oak", "ash", 80), faults))
    assert "held up 80.00 EUR at the worst moment; it waited up to 5 min |" in story
    assert re.search(r"delayed 140.00 EUR [^|]* delayed by up to 3 h because of the faults", story)


def test_a_delay_is_the_one_that_the_fault_added_and_not_a_wait_for_cash():
    waiting = pay("1T09:30", "elm", "oak", 50) + pay("1T14:30", "ash", "elm", 50)
    summary = run(waiting, pay("1T16:05", "oak", "ash", 25), crash("1T16:00", "oak", "10m"))
    assert "held up 25.00 EUR at the worst moment; it waited up to 5 min |" in told(summary)
    assert "25.00 EUR was delayed by 5 min because of the faults" in full_verdict(summary)
    older = told(as_stored_by_an_older_release(summary))
    assert "25.00 EUR was delayed because of the faults, but met its deadline" in older


def test_without_a_baseline_a_failure_has_the_ledgers_reason_and_no_other():
    unfunded = pay("1T10:00", "elm", "oak", 5, "TRANSFER")
    summary = run(unfunded, crash("1T09:30", "ash", "10m"), is_compared=False)
    assert ": the ledger refused it because elm lacked 5.00 EUR." in told(summary)
    assert "expect.beside=undisturbed shows what the faults added" in told(summary)
    assert objectives(summary) == []
    assert "the available balance was too low" in told(as_stored_by_an_older_release(summary))
    (setback,) = summary.money.setbacks
    assert (setback.payers.largest, setback.payees.largest) == (("elm",), ("oak",))


@pytest.mark.parametrize(
    ("at", "is_compared", "is_completed"),
    [("1T11:00", False, True), ("2T11:00", False, None), ("2T11:00", True, True)],
)
def test_an_unrelated_failure_never_misses_the_objective_of_completion(
    at, is_compared, is_completed
):
    steps = pay(at, "elm", "oak", 5, "TRANSFER") + pay("2T12:00", "ash", "oak", 1)
    summary = run(steps, crash("2T10:00", NETWORK, "20m"), is_compared=is_compared)
    assert objectives(summary) == [True, is_completed]


@pytest.mark.parametrize("is_compared", [False, True])
def test_an_outage_over_the_close_misses_the_objective_of_completion(is_compared):
    outage = crash("1T16:00", NETWORK, "90m")
    summary = run(pay("1T16:30", "ash", "oak", 100), outage, is_compared=is_compared)
    assert objectives(summary) == [True, False]


def test_the_needed_extension_leaves_out_what_is_as_late_without_the_fault():
    late_anyway = pay("2T12:00", "elm", "oak", 5) + pay("3T10:00", "oak", "elm", 5)
    summary = run(pay("1T16:30", "ash", "oak", 100), late_anyway, crash("1T16:00", NETWORK, "90m"))
    assert "extension an extension of 31 min would have been needed |" in told(summary)
    assert "cause with or without the faults, 5.00 EUR missed the close" in told(summary)


def test_a_fault_that_makes_a_late_payment_later_is_blamed_for_that():
    steps = pay("1T12:00", "elm", "oak", 50) + pay("1T17:05", "ash", "elm", 50)
    summary = run(steps, crash("1T16:00", "ash", "20h"))
    assert "50.00 EUR settled 19 h late (a queued payment), because ash was absent" in told(summary)
    for each in (summary, as_stored_by_an_older_release(summary)):
        assert "without the faults, it settles 5 min late |" in told(each)
        assert "not because of the faults" not in full_verdict(each) + told(each)


def test_each_of_two_faults_has_its_time_and_its_own_part_of_the_lateness():
    steps = pay("1T16:10", "ash", "elm", 10) + pay("1T16:20", "oak", "elm", 50)
    story = told(run(steps, crash("1T15:45", NETWORK, "90m"), crash("1T16:00", "ash", "5h")))
    assert "north 2 validators (v0, v1; leader v0) down, 1 Mar 15:45 to 17:15 |" in story
    assert "ash client down, 1 Mar 16:00 to 21:00 |" in story
    assert "settled 15 min late (a queued payment), because the network was out" in story
    assert "(a queued payment), because ash was absent and the network was out" in story


@pytest.mark.parametrize("further", ["", crash("1T11:00", "ash", "3h")], ids=["alone", "with-ash"])
def test_an_outage_of_two_hours_meets_the_objective_and_gives_the_time_of_recovery(further):
    summary = run(pay("1T11:30", "ash", "oak", 10), crash("1T11:00", NETWORK, "2h"), further)
    assert objectives(summary) == [True, True]
    assert "once the fault had ended, recovery took under a second" in full(summary, width=200)


@pytest.mark.parametrize(
    ("minutes", "words"),
    [
        (990, "open 9.00 EUR (1 settlement)"),
        (1050, "9.00 EUR missed its deadline and was still unpaid"),
    ],
)
def test_an_interrupted_run_calls_nothing_failed_that_can_still_settle(minutes, words):
    scenario = load_text(MARKET + pay("1T16:10", "ash", "oak", 9) + crash("1T16:00", NETWORK, "3h"))
    simulation = build(scenario)
    simulation.world.run(minutes * 60_000_000)
    summary = summarise(scenario, simulation.finish("interrupted"), 0)
    assert words in told(summary)
    assert told(summary).count("liveness is not judged") == 1
    assert objectives(summary) == [None, None]
    text = (told(summary) + full_verdict(summary)).replace("overdue or failed", "")
    assert [word for word in ("stayed unpaid", "failed") if word in text] == []


def test_a_new_validator_joins_when_the_change_takes_effect_and_not_when_it_is_proposed():
    text = """
    schema = 6
    name = "vote"
    duration = "10m"
    validators = 4
    observers = [{ id = "joiner" }]
    consensus.protocol = "besu"
    consensus.signatures = "fast"
    consensus.besu = { blockperiodseconds = 2, emptyblockperiodseconds = 300 }
    workload = [{ kind = "requests", rate = "1/s", start = "1s", stop = "3s" }]
    faults = [{ kind = "add-validator", node = "joiner", at = "30s" }]
    """
    summary = run(base=text, is_compared=False)
    (change,) = summary.highlights.reconfigurations
    assert change.at_us > 60_000_000
    assert "joiner candidate proposed as a validator, at 00:00:30 |" in told(summary)
    (row,) = rows(summary)
    assert row.when == summary.clock.time(change.at_us)
    assert row.details.startswith("joiner joined")


def test_every_byzantine_behaviour_has_a_phrase():
    assert all(kind.DEED for kind in BEHAVIOURS.values())


def test_a_payment_that_fails_anyway_is_not_explained_by_the_outage():
    summary = run(pay("1T16:30", "elm", "oak", 50), crash("1T16:00", NETWORK, "2h"))
    [setback] = summary.money.setbacks
    assert (setback.value, setback.origin) == (50_00, "anyway")
    assert (setback.ground, setback.cause) == ("unknown", None)
    assert "With or without the faults, 50.00 EUR" in told(summary)
