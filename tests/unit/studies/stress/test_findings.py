"""The largest failure, the latest finish, and what the first sheet says of them."""

import re
from html import unescape

import pytest

import chainsim
from tests.cases import sized
from tests.unit.cli.stress_market import MARKET, RATE, log

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]
MINUTE_US = 60_000_000


@pytest.fixture
def stress(tmp_path):
    """Runs a test of Alder, and returns its first section and the text of its first sheet."""

    def run(*settings, market=MARKET, **options):
        options = {"targets": ["alder.desk"], "every": "6h"} | options
        test = chainsim.stress(market, [RATE, *settings], out=tmp_path, **options)
        sheet = test.page.read_text("utf-8").partition("<main>")[2].partition("</section>")[0]
        return test.findings.sections[0], " ".join(unescape(re.sub("<[^>]*>", " ", sheet)).split())

    return run


def payments(*rows):
    """A setting that replaces the market's business with queued payments of whole euros."""
    steps = []
    for time, payer, payee, euros in rows:
        body = f'{{source="{payer}/a",target="{payee}/a",amount="{euros}.00 EUR"}}'
        steps.append(f'{{at=2027-03-11T{time}:00,from="{payer}",tx="PAYMENT_QUEUE",body={body}}}')
    return f"workload[1].steps=[{','.join(steps)}]"


def test_a_failure_names_the_payee_and_the_bank_that_lacked_the_cash(stress):
    deadline = "workload[1].steps[4].body.deadline=2027-03-11T15:45:00"
    section, sheet = stress(deadline)
    # It fails in the outage from 15:00, and in an added one that also outlasts the close.
    assert (section.failure.outage.value_failed, section.failure.failing_outages) == (3500_00, 2)
    assert section.failure.outage == section.hold_up.outage  # no other outage fails more
    assert re.search("did not receive 3,500.00 EUR.*for birch to have the cash", sheet)
    assert "knock-on effect of what alder could not send" in sheet


AUCTION = """
schema = 6
duration = 2027-03-02T12:00:00
calendar = { start = 2027-03-01, hours = "09:00-17:00" }
consensus.signatures = "fast"
[genesis]
include = "none"
country = "CZ"
currencies = ["CZK"]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "cnb", role = "central-bank" },
  { id = "north", role = "bank", balance = ["100 million CZK"] },
  { id = "south", role = "bank", balance = ["100 million CZK"] },
  { id = "alpen", role = "bank", country = "AT", balance = ["100 million CZK"] },
]
[[genesis.series]]
id = "BOND"
instrument = "bond"
issue_date = 2027-03-02
maturity_date = 2032-03-02
terms = { bids = "coupon", pricing = "uniform" }
rules.max_abroad = "30%"
[[workload]]
kind = "days"
per_usd = { CZK = 23 }
[[workload]]
kind = "auction"
id = "march"
series = "BOND"
target = "100 million CZK"
bids = [
  { dealer = "alpen", amount = "25 million CZK", rate = 4.0 },
  { dealer = "north", amount = "25 million CZK", rate = 4.1 },
  { dealer = "south", amount = "50 million CZK", rate = 4.2 },
]
opens = 2027-03-01T09:30:00
first_bid = 2027-03-01T10:30:00
closes = 2027-03-01T11:00:00
allots = 2027-03-01T14:00:00
settles = 2027-03-02T11:00:00
"""


def test_a_failure_names_the_missing_bid_and_the_foreign_bid_that_lapses_without_it(tmp_path):
    test = chainsim.stress(AUCTION, out=tmp_path, targets=["south"], for_="3h", every="8h")
    setbacks = test.findings.sections[0].failure.setbacks
    assert [(part.ground, part.code, part.value) for part in setbacks] == [
        ("winners-missing", "", 50_000_000_00),
        ("lapsed", "E_ABROAD", 25_000_000_00),
    ]
    first_sheet = test.page.read_text("utf-8").partition("</section>")[0]
    assert re.search(
        "50.00 million CZK stayed unsold.*did not arrive in time.*25.00 million CZK.*abroad",
        first_sheet,
    )


def test_what_fails_anyway_is_stated_once_and_is_no_finding(stress):
    section, sheet = stress("workload[1].steps[4].body.amount=9000.00 EUR")
    assert section.failure is None
    assert "Even without an outage, 9,000.00 EUR of 19,700.00 EUR fails" in sheet
    assert sheet.count("9,000.00") == 1


def test_an_extension_makes_nothing_late_but_does_not_hide_the_latest_finish(stress):
    section, _ = stress("calendar.extension=2h")
    assert (section.finish.late_us, section.finish.value) == (60 * MINUTE_US, 6500_00)
    assert section.finish.outage.value_late == 0


def test_a_finish_on_the_next_day_names_that_day(stress):
    section, sheet = stress(for_="16h")
    assert section.finish.finish.isoformat() == "2027-03-12T07:00:00"
    assert "by about 07:00 on Friday 12 March" in sheet


def test_a_payment_that_is_as_late_without_the_outage_is_no_late_finish(stress):
    section, _ = stress("workload[1].steps[2].at=19h", targets=["cb"])
    assert section.finish is None


def test_more_starts_than_columns_share_them_and_keep_the_worst(stress):
    _, sheet = stress(every="15m", for_="40m")
    assert re.search("worst of 2 starts.* 10:00 10:30 .*6,500.00", sheet)


def test_seeds_get_no_winner_and_are_one_sample_if_they_replay_the_same_business(stress):
    _, sheet = stress(seeds=2)
    assert "All seeds replay the same business, so they count as one sample" in sheet
    assert "seed 2" not in sheet
    random = (
        '[[workload]]\nkind = "transfers"\nrate = "1/h"\narrivals = "random"\nlargest = "9 EUR"'
    )
    _, sheet = stress(seeds=2, market=MARKET + random)
    assert "the same in all samples: alder's own system (seed 1; seed 2)" in sheet
    assert "one sample" not in sheet


def test_a_target_that_holds_up_as_much_is_named(stress):
    _, sheet = stress(targets=["cedar", "city:west"])
    assert re.search("an outage of (West|cedar) holds up as much", sheet)


def test_a_market_without_hours_or_business_days_still_finishes_after_midnight(tmp_path):
    market = MARKET.replace(', hours = "10:00-16:00"', "")
    market = market.replace('[[workload]]\nkind = "days"\nstart = "0s"', "")
    options = {"targets": ["city:north"], "for_": "11h", "every": "14h", "out": tmp_path}
    test = chainsim.stress(market, **options)
    assert test.findings.sections[0].finish.finish.isoformat() == "2027-03-12T02:30:00"
    late = [row for row in test.rows if row.money.overruns and not row.is_screened]
    assert {row.money.story.recovery.completed for row in late} == {False}


def test_the_objectives_count_a_late_halt_that_no_finding_quotes(tmp_path):
    # The morning's halt holds up most, and Alder alone explains the latest finish.
    morning = ["workload[1].steps[0].body.amount=90000.00 EUR", "genesis.cash_scale=100"]
    morning += ["workload[1].steps[3].at=14h", "workload[1].steps[4].at=14h"]
    targets = ["alder.desk", "city:north"]
    test = chainsim.stress(MARKET, [RATE, *morning], out=tmp_path, targets=targets, every="6h")
    assert "was met in 1 and missed in 2 of 3" in test.page.read_text("utf-8")


SPLIT_PEAK = ("workload[1].steps[0].at=710m", "workload[1].steps[2].at=730m")
"""Alder pays 300 EUR at 11:50 and 3,000 EUR at 12:10, on either side of a start."""


@pytest.mark.parametrize("options", [{"jobs": 2}, {"full": True}])
def test_a_peak_that_the_grid_cuts_in_two_is_tested_whole_and_resumed(stress, options):
    section, sheet = stress(*SPLIT_PEAK, every="2h", **options)
    outage = section.hold_up.outage
    assert (outage.value, outage.when, outage.is_confirmed) == (3300_00, "11:49:59", True)
    assert "at 4 different times: 5 outages. A search tried 2 further starts" in sheet
    assert re.search(
        r"worst start.*15:00 .* 3,300.00 11:49:59 .* ~?300.00 ~?3,000.00 ~?0 ~?0", sheet
    )
    assert ("~300.00" in sheet) == ("~ marks an estimate" in sheet) == ("full" not in options)
    assert stress(*SPLIT_PEAK, every="2h", resume=True, **options) == (section, sheet)


def test_a_knock_on_effect_that_only_a_whole_peak_causes_makes_its_bank_the_most_critical(stress):
    # Birch can pay 3,500 EUR at 12:20 if it has either of Alder's two payments of 2,500 EUR.
    # Cedar's 7,200 EUR exceed Alder's own payments.
    steps = [
        "[0].body.target=birch/a",
        "[0].body.amount=2500.00 EUR",
        "[2].body.amount=2500.00 EUR",
    ]
    steps += ["[0].at=11h", "[2].at=730m", "[4].at=740m"]
    settings = [f"workload[1].steps{step}" for step in steps]
    targets = ["alder.desk", "cedar", "city:west", "city:north"]
    section, _ = stress(*settings, every="2h", targets=targets)
    held_up = {outage.target: outage.value for outage in section.targets}
    assert (held_up["alder's own system"], held_up["cedar"]) == (8500_00, 7200_00)


def test_a_bank_is_also_tested_when_another_bank_is_most_critical(stress):
    # Birch needs Cedar's 100 EUR for its payment of 12:10. Cedar's outages of the grid end before
    # that or begin too late, and its own peak is at 15:10.
    day = payments(
        ("11:40", "birch", "alder", 50),
        ("11:50", "cedar", "birch", 100),
        ("12:10", "birch", "alder", 1050),
        ("15:10", "cedar", "alder", 300),
    )
    section, _ = stress(day, every="2h", targets=["birch", "cedar"])
    held_up = [(outage.target, outage.value) for outage in section.targets]
    assert held_up == [("cedar", 1150_00), ("birch", 1100_00)]


@pytest.mark.parametrize("every", sized(["119m"], ["2h", "119m"]))
def test_the_latest_finish_survives_a_grid_that_ends_just_before_the_close(stress, every):
    # Alder's last payment is due at 14:40, and the market closes at 16:00.
    section, _ = stress("workload[1].steps[2].at=880m", every=every)
    finish = section.finish
    assert (finish.outage.when, finish.late_us, finish.value) == (
        "14:39:59",
        40 * MINUTE_US,
        6500_00,
    )


def test_a_small_last_payment_does_not_hide_how_much_can_miss_the_close(stress):
    # Alder pays 30,000 EUR in the morning, and 3,000 EUR at 14:10, 2,000 EUR at 14:20 and
    # 10 EUR at 15:30. No outage of the grid both catches the middle two and outlasts 16:00.
    amounts = {"10:10": 30000, "14:10": 3000, "14:20": 2000, "15:30": 10}
    day = payments(*((time, "alder", "birch", euros) for time, euros in amounts.items()))
    section, sheet = stress(day, "genesis.cash_scale=100", every="2h", for_="119m")
    assert (section.finish.value, section.overrun.value) == (10_00, 5010_00)
    assert section.overrun.outage.is_confirmed
    finding = "5,010.00 EUR alder's own system, from 14:09:59. It settles up to 9 min late."
    assert f"Most after the close {finding} Latest finish" in sheet


def test_a_second_after_the_close_decides_no_verdict(tmp_path):
    # Cedar's payment of 14:30 would be late by a moment after an outage from 14:00.
    settings = [RATE, *SPLIT_PEAK, "workload[1].steps[3].at=870m"]
    options = {"targets": ["alder.desk", "cedar"], "vary": {"calendar.extension": ["0s", "10s"]}}
    remedy = chainsim.stress(MARKET, settings, out=tmp_path, **options).findings.remedies[1]
    assert (remedy.setting.judgement.verdict, remedy.setting.outages) == ("no-difference", 10)


def test_the_page_states_the_assumed_sites_and_one_lateness(tmp_path):
    # Old version: only up to schema 3 does an outage of a city assume where a validator is.
    market = MARKET.replace(', city = "east"', "").replace("schema = 6", "schema = 3")
    test = chainsim.stress(market, [RATE], out=tmp_path, targets=["city:north"], for_="175m")
    page = test.page.read_text("utf-8")
    assert "assumed sites: 2 in North, 1 in South and 1 in Islamabad" in page
    assert re.findall("([0-9 h]+) min late", page.replace(">", " "))[:2] == [" 1 h 55", " 2 h 25"]


@pytest.mark.parametrize("kind", ["PAYMENT_QUEUE", "TRANSFER"])
def test_the_page_states_the_rules_of_the_queue_if_a_payment_uses_it(tmp_path, kind):
    market = MARKET.replace("PAYMENT_QUEUE", kind)
    page = chainsim.stress(market, [RATE], out=tmp_path, targets=["cedar"]).page.read_text("utf-8")
    assert ("can offset each other" in page) == (kind == "PAYMENT_QUEUE")


def test_a_target_that_makes_as_much_fail_is_named_and_one_with_less_is_not(stress):
    _, day = log(
        ("10:30:00", "birch", "alder", 200, "10:45:00"),
        ("13:30:00", "cedar", "alder", 200, "13:45:00"),
        ("13:30:00", "alder", "birch", 190, "13:45:00"),
    )
    section, sheet = stress(day, targets=["alder.desk", "birch", "cedar"])
    [other] = section.failure.equals
    assert {section.failure.outage.target, other} == {"birch", "cedar"}
    assert f"; an outage of {other} makes as much fail." in sheet


def test_a_payer_that_lacks_cash_because_of_a_halt_is_not_blamed(stress):
    _, day = log(
        ("11:00:00", "alder", "birch", 3000, "11:45:00"),
        unqueued=[("11:30:00", "birch", "cedar", 3500)],
    )
    _, sheet = stress(day, targets=["city:north"])
    assert (
        "birch lacked 2,500.00 EUR; it does not fail without the outage, so the cause is the halt "
        "and not the payer."
    ) in sheet


def test_a_payer_whose_instruction_a_halt_made_late_is_not_blamed(stress):
    _, day = log(("11:00:00", "alder", "birch", 300, "11:45:00"))
    _, sheet = stress(day, targets=["city:north"])
    assert (
        "deadline had passed; it does not fail without the outage, so the cause is the halt"
        in sheet
    )


def test_a_small_gain_in_delay_shows_in_the_table_and_is_not_exact_if_something_fails(stress):
    _, day = log(
        ("10:30:00", "alder", "birch", 200, "10:45:00"),
        ("14:00:00", "alder", "birch", 2000),
    )
    standby = {"genesis.parties[1].standby": ["none", {"city": "south", "after": "117m"}]}
    _, sheet = stress(day, vary=standby)
    assert re.search(r"helped: money waits about \d % less", sheet)
    assert "so the percentage depends on the scenario's duration" in sheet
    before, after = re.findall(r"a mean delay of at least ([\d hmin]+ s)", sheet)
    assert before != after
