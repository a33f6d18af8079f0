"""The search for the worst start: the starts that it tries, and the outages that it finds."""

import pytest

import chainsim
from chainsim.results.figures.harm.turns import Hold, Turns
from chainsim.results.values.spans import Spans
from chainsim.studies.stress.findings.tables import StressTables
from chainsim.studies.stress.ranking import Ranking
from chainsim.studies.stress.search.own_starts import (
    Instruction,
    Start,
    Timing,
    initial_starts,
    spread,
    starts_before_instructions,
    starts_for_deadlines,
    starts_near_worst,
)
from tests.unit.cli.stress_market import MARKET, log

pytestmark = pytest.mark.usefixtures("shared_runs")
SECOND_US, HOUR_US = 1_000_000, 3_600_000_000


def at(hours, seconds=0):
    return round(hours * HOUR_US + seconds * SECOND_US)


def starts_with(*weights, deadlines=()):
    return [Start(n, weight, n in deadlines, True) for n, weight in enumerate(weights)]


@pytest.mark.parametrize(
    ("due_us", "start_us"),
    [
        (at(11), at(11, -1)),
        (at(11, 0.4), at(11)),
        (at(10), at(10)),  # the opening
        (at(9), None),
        (at(14), at(14)),  # a second earlier, the outage would end before the close
        (at(15.75), at(15.5)),  # the run ends too soon for a later start
        (at(17.5), None),
    ],
)
def test_a_start_is_the_last_second_in_opening_hours_that_catches_a_step(due_us, start_us):
    assert Timing(chainsim.load(MARKET), at(15.5)).before(due_us, 2 * HOUR_US) == start_us


def test_only_the_targets_own_instructions_give_starts_and_those_of_a_second_share_one():
    instructions = [
        Instruction("a", at(11, 0.2), "EUR", 10, at(12), True),
        Instruction("a", at(11, 0.7), "EUR", 20, None, True),
        Instruction("b", at(12), "EUR", 99, None, True),
        Instruction("a", at(13), "EUR", 10, at(16), True),
        Instruction("a", at(13.5)),
    ]
    timing = Timing(chainsim.load(MARKET), at(16))
    assert starts_before_instructions(instructions, {"a"}, timing, 2 * HOUR_US) == [
        Start(at(11), 0.75, misses_deadline=True, is_payment=True),
        Start(at(13, -1), 0.25, misses_deadline=False, is_payment=True),
        Start(at(13.5, -1), 0, misses_deadline=False, is_payment=False),
    ]


def test_an_outage_ends_before_each_deadline_if_it_then_withholds_one_of_its_own_instructions():
    instructions = [
        Instruction("a", at(10.5), "EUR", 10, at(11), True),  # it would start before the opening
        Instruction("a", at(12), "EUR", 10, at(13), True),
        Instruction("b", at(12.5), "EUR", 30, at(13.5), True),
        Instruction("b", at(15), "EUR", 99, at(15.5), True),  # the target sends nothing by then
    ]
    timing = Timing(chainsim.load(MARKET), at(16))
    own = starts_before_instructions(instructions, {"a"}, timing, 2 * HOUR_US)
    starts = starts_for_deadlines(instructions, own, timing, 2 * HOUR_US)
    assert [start[:2] for start in starts] == [(at(11, -10), 0.25), (at(11.5, -10), 0.75)]


def test_too_many_starts_are_thinned_to_those_that_cross_each_share_of_the_value():
    assert spread(starts_with(1, 1, 1, 9, 1, 1, 1, 1), 4) == [0, 3, 4]
    assert spread(starts_with(0, 0, 0, 0, 0, 0), 3) == [0, 2, 4]
    assert spread(starts_with(1, 99, 1), 3) == [0, 1, 2]


def test_a_small_payment_gets_a_start_for_its_deadline_or_as_the_last_before_the_close():
    starts = starts_with(10**6, *[1] * 29, deadlines=[7])
    assert set(initial_starts(starts, 10, [], 5)) == {0, 7}
    assert set(initial_starts(starts, 10, [30], 5)) == {0, 7, 25, 29}


def test_the_largest_untried_instructions_beside_the_worst_start_are_tried_next():
    starts = starts_with(9, 9, 1, 2, 3, 1, 4, 5, 1, 9)
    assert starts_near_worst(starts, {1: 5, 5: 8, 9: 7}) == [7, 6, 4, 3]


def test_only_a_wait_behind_an_absent_party_is_the_simulators_own():
    def explains(client, until_us, halts=()):
        away = {"gone": Spans([(0, 100)])}
        turns = Turns([Hold(client, 10, until_us)], away, Spans(halts), 6, 2)
        return turns.explain(11, until_us + 1)

    assert explains("other", 16)
    assert not explains("gone", 16)
    assert not explains("other", 16, halts=[(10, 14)])
    assert not explains("other", 100)  # as when the absent party has to open the day
    assert not Turns([Hold("other", 10, 16)], {}, Spans(), 6, 2).explain(11, 17)


@pytest.mark.slow
@pytest.mark.parametrize("full", [False, True])
def test_a_payment_that_waits_only_for_the_clients_patience_is_not_held_up(tmp_path, full):
    # Alder's payment waits behind Birch's, and Cedar's needs Alder's money.
    day = log(
        ("10:00:01", "birch", "alder", 1),
        ("10:00:04", "alder", "cedar", 4000),
        ("10:00:04.5", "cedar", "alder", 4500),
    )
    test = chainsim.stress(MARKET, day, targets=["birch"], every="6h", full=full, out=tmp_path)
    rows = [row for row in test.rows if row.point[1].endswith("T10:00:00")]
    assert [(row.estimate or row.money).amount("EUR", "value_held_up") for row in rows] == [1_00]


@pytest.mark.slow
@pytest.mark.parametrize("full", [False, True])
def test_only_what_an_absent_party_could_not_send_is_held_up_during_anothers_turn(full):
    day = log(
        ("09:59:00", "birch", "cedar", 3000),  # queued in time, and only waits for Alder's turn
        ("10:00:01", "birch", "alder", 7),
        ("10:00:02", "alder", "birch", 4000),  # waits its turn until Birch returns
        ("10:00:30", "birch", "alder", 20),  # its whole wait lies within Alder's
    )
    settings = [
        *day,
        "calendar.hours=09:00-16:00",
        "clients.patience=5m",
        "faults[0].at=2027-03-11T10:00:00",
        "faults[0].for=2m",
    ]
    varied = {"faults[0].node": ["birch"]}
    (row,) = chainsim.vary(MARKET, varied, settings, rank="value_held_up", screen=not full).rows
    assert (row.money if full else row.estimate).amount("EUR", "value_held_up") == 27_00


@pytest.mark.slow
@pytest.mark.parametrize("screened_steps", [0, 1000])
def test_the_sketch_alone_finds_a_knock_on_effect_a_deadline_and_a_late_finish(
    tmp_path, monkeypatch, screened_steps
):
    """With no screened finalists, as in a large market, the sketch decides."""
    monkeypatch.setattr("chainsim.studies.stress.search.chooser.SCREENED_STEPS", screened_steps)
    # Birch needs one of Alder's two small payments, and only a start at 11:30 withholds both.
    day = log(
        ("10:20:00", "alder", "cedar", 700),
        ("11:30:00", "alder", "birch", 10),
        ("12:30:00", "alder", "birch", 10),
        ("12:45:00", "birch", "cedar", 1005),
        ("13:35:00", "alder", "cedar", 5, "14:01:00"),
        ("15:50:00", "alder", "cedar", 2),
    )
    test = chainsim.stress(MARKET, day, targets=["alder.desk"], every="6h", out=tmp_path)
    [section] = test.findings.sections
    assert (section.hold_up.outage.value, section.hold_up.outage.when) == (1025_00, "11:29:59")
    assert section.failure.outage.value_failed == 5_00
    assert (section.finish.outage.when, section.finish.value) == ("15:49:59", 2_00)


@pytest.mark.slow
def test_a_sketch_with_several_steps_in_a_block_finds_a_knock_on_effect(tmp_path, monkeypatch):
    monkeypatch.setattr("chainsim.studies.stress.search.chooser.SCREENED_STEPS", 0)
    monkeypatch.setattr("chainsim.studies.stress.search.sketch.MAX_BLOCKS", 30)
    noise = [(f"{10 + n // 12}:{5 * (n % 12):02}:30", "cedar", "alder", 1) for n in range(60)]
    day = log(
        ("10:20:00", "alder", "cedar", 700),
        ("11:30:00", "alder", "birch", 10),
        ("12:30:00", "alder", "birch", 10),
        ("12:45:00", "birch", "cedar", 1005),
        *noise,
    )
    test = chainsim.stress(MARKET, day, targets=["alder.desk"], every="6h", out=tmp_path)
    [section] = test.findings.sections
    assert (section.hold_up.outage.value, section.hold_up.outage.when) == (1025_00, "11:29:59")


@pytest.mark.slow
def test_a_verdict_covers_the_worst_start_of_each_setting(tmp_path):
    # With less cash, Birch needs one of two payments that no outage of the grid withholds both of.
    day = log(
        ("11:30:00", "alder", "birch", 1000),
        ("12:10:00", "alder", "birch", 1000),
        ("12:20:00", "birch", "cedar", 800, "12:30:00"),
    )
    vary = {"genesis.accounts[1].balance[0]": ["1000.00 EUR", "1.00 EUR"]}
    test = chainsim.stress(MARKET, day, targets=["alder.desk"], vary=vary, out=tmp_path)
    _, scarce = test.findings.remedies
    assert (scarce.failure.value_failed, scarce.setting.judgement.verdict) == (800_00, "worse")
    assert scarce.setting.on_normal_day.verdict == "no-difference"


@pytest.mark.slow
def test_the_page_says_how_much_waits_for_cash_without_an_outage(tmp_path):
    day = log(("11:00:00", "birch", "cedar", 1500), ("11:40:00", "alder", "birch", 600))
    test = chainsim.stress(MARKET, day, targets=["cb"], every="6h", out=tmp_path)
    page = test.page.read_text("utf-8")
    assert "1,500.00 EUR waits for cash before it settles, for 40 min on average" in page


@pytest.mark.slow
def test_run_vary_says_what_fails_without_any_outage():
    rows = chainsim.vary(
        MARKET,
        {"faults[0].node": ["cb"]},
        log(("11:00:00", "birch", "cedar", 1500)),
        rank="value_late",
    ).rows
    [sentence] = StressTables(Ranking("value_late", rows), "EUR").anyway()
    assert sentence == "Even without an outage, 1,500.00 EUR of 1,500.00 EUR fails."
