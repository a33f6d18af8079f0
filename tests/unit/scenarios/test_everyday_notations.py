"""Times, weights, prices and thousands as people write them."""

import re

import pytest

from chainsim.studies.stress.outages.planned import read_outage
from scenarios.loader import ScenarioErrors
from scenarios.plan.submissions import plan_of
from tests.options import load_text
from tests.points import point_of
from tests.unit.scenarios.brief_market import DAY, HOUR, market, text

REAL_DAYS = 'calendar.day = "24h"'
HOURS = 'calendar.hours = "09:00-17:00"'
DAYS = 'workload = [{ kind = "days", start = "0s" }]'


def pay(at):
    return f'{{ at = {at}, pay = "1 USD", from = "ash", to = "elm" }}'


def steps(*entries):
    return f"steps = [{', '.join(entries)}]"


def fortnight(*lines, schema=6):
    return market(REAL_DAYS, *lines, schema=schema, duration="2 weeks")


def refusal(*lines, **options):
    with pytest.raises(ScenarioErrors) as raised:
        market(*lines, **options)
    [error] = raised.value.errors
    return f"{error.path}: {error.message}"


@pytest.mark.parametrize("schema", [1, 5, 6])
@pytest.mark.parametrize(
    ("at", "hours"),
    [
        ('"10:30"', 10.5),
        ("10:30:00", 10.5),
        ('"2:30 PM"', 14.5),
        ('"9am"', 9),
        ('"12:30 a.m."', 0.5),
        ('"12 PM"', 12),
        ('"2027-03-02 2:30 pm"', 38.5),
        ("2027-03-03", 48),
        ('"2027-03-03"', 48),
        ('"1w2d"', 216),
    ],
)
def test_every_schema_reads_clock_times_dates_and_weeks(schema, at, hours):
    scenario = fortnight(DAYS, steps(pay(at)), schema=schema)
    assert (scenario.duration, scenario.workload[1].steps[0].at) == (14 * DAY, hours * HOUR)


def test_a_date_is_the_markets_opening_but_a_business_day_begins_at_midnight():
    crash = 'faults = [{ kind = "crash", node = "v0", at = 2027-03-02, for = "1h" }]'
    days = 'workload = [{ kind = "days", start = 2027-03-01 }]'
    scenario = fortnight(HOURS, days, crash, steps(pay("2027-03-03")))
    assert scenario.workload[0].start == 0
    assert (scenario.faults[0].at, scenario.workload[1].steps[0].at) == (33 * HOUR, 57 * HOUR)


def test_a_step_at_a_date_follows_the_opening_of_its_day():
    plan = plan_of(fortnight(steps('{ at = 2027-03-02, issue = "1000 USD BOND", to = "ash" }')))
    assert [step.type for step in plan[:3]] == ["DAY_OPEN", "DAY_OPEN", "OFFER_OPEN"]


@pytest.mark.parametrize("at", ['"13:00 PM"', '"0:30 AM"', '"25:00"', '"10:30 PMT"'])
def test_a_clock_time_that_does_not_exist_is_refused(at):
    assert refusal(steps(pay(at)), duration="2w").startswith("steps[0].at: expected a local date")


def test_a_date_alone_is_refused_as_an_end():
    assert "expected a clock time with the date" in refusal(duration="2027-03-03")


@pytest.mark.parametrize(
    "above",
    [pay("2027-03-02"), pay('"30h"'), '{ at = "2027-03-02 9:00", from = "reserve", tx = "PAUSE" }'],
)
def test_a_clock_time_alone_is_refused_below_a_step_of_a_later_day(above):
    assert refusal(steps(above, pay('"10:30"')), duration="2w") == (
        "steps[1].at: a clock time alone is on the first day, but steps[0] is on 2027-03-02; "
        'add the date, like "2027-03-02 10:30"'
    )
    fortnight(steps(pay('"10:30"'), above))


def test_a_typed_fault_takes_a_clock_time_on_the_first_day():
    scenario = load_text(text(duration="1d"), overrides=["--fault=crash v0 at=2:30PM until=15:00"])
    assert (scenario.faults[0].at, scenario.faults[0].until) == (14.5 * HOUR, 15 * HOUR)


def test_varied_starts_of_an_outage_may_be_clock_times_or_dates():
    texts = "9:00", '"2:30 PM"', "2027-03-02"
    starts = [read_outage(point_of(f"faults[0].at={start}")).starts for start in texts]
    assert starts == sorted(set(starts))


@pytest.mark.parametrize(
    ("lines", "duration", "at", "shown"),
    [
        ((), "2027-03-02 10:00", '"2027-03-02 11:00"', "2027-03-02 11:00"),
        ((), "60s", '"70s"', "70s"),
        (('calendar.day = "20s"', DAYS), "25s", '"2027-03-02 12:00"', "30s (2027-03-02 12:00)"),
    ],
)
def test_an_error_gives_a_time_as_the_file_does(lines, duration, at, shown):
    sale = f'{{ at = {at}, sell = "1 JPY", from = "ash", to = "elm", for = "1 USD" }}'
    assert f" at {shown}, after the end" in refusal(*lines, steps(sale), duration=duration)


def paid(amount, schema=6):
    """The amount of a verb after loading."""
    step = f'{{ pay = "{amount}", from = "ash", to = "elm" }}'
    return market(steps(step), schema=schema).workload[0].steps[0].pay


@pytest.mark.parametrize("schema", [1, 6])
@pytest.mark.parametrize(
    ("weight", "ounces"),
    [
        ("1 kg", "32.151"),
        ("600kg", "19290.448"),
        ("0.5 kilograms of", "16.075"),
        ("10 tonnes", "321507.466"),
        ("2 thousand kg", "64301.493"),
        ("100 g", "3.215"),
    ],
)
def test_a_weight_of_metal_is_rounded_to_a_thousandth_of_a_troy_ounce(schema, weight, ounces):
    assert paid(f"{weight} GOLD", schema) == f"{ounces} GOLD"


@pytest.mark.parametrize(
    "amount", ["1 kg BOND", "1 mg GOLD", "1 t GOLD", "1 ton GOLD", "-1 kg GOLD"]
)
def test_a_weight_that_is_unclear_or_of_no_metal_is_refused(amount):
    with pytest.raises(ScenarioErrors, match=re.escape("steps[0].pay")):
        paid(amount)


# Old version: a notation must mean the same under earlier schemas.
@pytest.mark.parametrize(
    ("amount", "plain"),
    [
        ("50,000 JPY", "50000 JPY"),
        ("USD 1,250", "1250 USD"),
        ("1,000 USD BOND", "1000 USD BOND"),
    ],
)
def test_a_comma_before_three_digits_marks_thousands(amount, plain):
    assert paid(amount) == paid(amount, schema=5) == plain


@pytest.mark.parametrize(
    "amount", ["1,500 KWD", "1,500 oz GOLD", "1,500 kg GOLD", "1,500 million USD", "0,500 USD"]
)
def test_a_comma_stays_a_question_where_three_decimals_are_usual(amount):
    with pytest.raises(ScenarioErrors, match="may mark thousands or decimals"):
        paid(amount)


def test_a_comma_marks_thousands_of_a_commodity_unless_that_is_a_precious_metal():
    def issued(metal):
        step = 'steps = [{ issue = "400,000 kg GOLD", to = "ash" }]'
        settings = [f"genesis.series[1].metal={metal}", "genesis.series[1].unit=tonne"]
        return load_text(text(step), overrides=settings).workload[0].steps[0].issue

    assert issued("wheat") == "400.000 GOLD"
    with pytest.raises(ScenarioErrors, match="may mark thousands or decimals"):
        issued("silver")


OFFER = """calendar.day = "20s"
workload = [
  {{ kind = "days" }},
  {{ kind = "offer", series = "{}", amount = "{}", price = {}, close = "9s", accounts = "ash/" }},
]"""
OPENING = """steps = [{{ at = "2s", from = "treasury", tx = "OFFER_OPEN", body = {{ id = "o", \
amount = "{}", price = {}, settlement_date = 2027-03-02 }} }}]"""


@pytest.mark.parametrize(
    "line",
    [
        'steps = [{{ issue = "1000 USD BOND", to = "ash", price = {} }}]',
        (
            'workload = [{{ kind = "dvp", series = "BOND", between = ["ash", "elm"], rate = "1/s", '
            'stop = "5s", highest = {} }}]'
        ),
        (
            'workload = [{{ kind = "log", rows = [{{ time = "0:00:09", from = "ash", to = "elm", '
            'quantity = "1 USD BOND", clean_price = {} }}] }}]'
        ),
        OPENING.replace("{}", "1000 USD BOND", 1),
    ],
)
def test_a_price_of_debt_may_have_a_percent_sign(line):
    assert market(line.format('"98.5%"'), schema=5) == market(line.format("98.5"), schema=5)


@pytest.mark.parametrize(
    "line", [OFFER.format("GOLD", "1 oz GOLD", '"98%"'), OPENING.format("1 oz GOLD", '"98%"')]
)
def test_a_price_of_a_commodity_with_a_percent_sign_is_refused(line):
    with pytest.raises(ScenarioErrors, match="price: a commodity has no face value"):
        market(line)
