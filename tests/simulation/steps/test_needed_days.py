"""Business days open whenever a file of schema 6 needs them, and in no other file."""

import tomllib
import warnings
from datetime import date

import pytest

import chainsim
from chainsim.testing import cluster
from scenarios.loader import brief_toml, load_text, resolved_toml
from scenarios.support.rng import Stream
from scenarios.syntax.toml_writer import to_toml
from scenarios.workload import WORKLOADS
from scenarios.workload.days import Days
from tests.cases import sized

MARKET = """
schema = 6
name = "days"
seed = 1
duration = "42h"
validators = 4
consensus.signatures = "fast"
calendar = { start = 2027-03-15, day = "24h" }

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "mof", role = "ministry", balance = ["50000 USD"] },
  { id = "cb", role = "central-bank" },
  { id = "sec", role = "licensor" },
  { id = "vault", role = "vault" },
  { id = "north", role = "bank", balance = [
    "9000 USD", "3000 USD BILL", "1000 USD BOND", "900 USD SLOW",
  ] },
  { id = "south", role = "bank", balance = ["9000 USD", "900 USD SLOW"] },
]
series = [
  { id = "BILL", instrument = "bill", issue_date = 2026-12-15, maturity_date = 2027-03-16 },
  { id = "BOND", instrument = "bond", issue_date = 2026-09-16, maturity_date = 2030-09-16, coupon = 4 },
  { id = "SLOW", instrument = "bond", maturity_date = 2030-03-15, rules = { window_days = 7, window_limit = "500 USD SLOW" } },
  { id = "GOLD", instrument = "commodity" },
]
"""  # noqa: E501
TUESDAY = date(2027, 3, 16)
PAYOUTS = ("coupon", "redemption")
PARTIES = {"from": "north", "to": "south"}


def script(sender, type_, body, **fields):
    step = {"at": "1h", "from": sender, "tx": type_, "body": body}
    return {"kind": "script", "steps": [step | fields]}


def verb(**fields):
    return {"kind": "verbs", "steps": [PARTIES | fields]}


def claim(expires):
    return script("cb", "CLAIM_ADD", {"subject": "north", "topic": "identity", "expires": expires})


def dvp(series):
    return {"kind": "dvp", "series": series, "between": ["north", "south"]} | STEADY


def log(**fields):
    row = PARTIES | {"time": "10:00", "quantity": "10 USD BOND", "amount": "10 USD"}
    return {"kind": "log", "rows": [row | fields]}


def dated_trade():
    delivery = {"source": "north/cash", "target": "south/cash", "amount": "10 USD BOND"}
    payment = {"source": "south/cash", "target": "north/cash", "amount": "10 USD"}
    terms = {"id": "t", "counterparty": "south", "delivery": delivery, "payment": payment}
    terms |= {"deadline_us": 150_000_000_000, "settlement_date": TUESDAY}
    table = script("north", "DVP_PROPOSE", terms)
    for at, type_ in (("2h", "DVP_ACCEPT"), ("30h", "DVP_SETTLE")):
        table["steps"].append({"at": at, "from": "south", "tx": type_, "body": {"id": "t"}})
    return table


STEADY = {"rate": "1/h", "start": "1h", "stop": "3h"}
COUPONS = {"kind": "coupons"}
BIDS = [{"dealer": "north", "amount": "100 USD", "price": 99}]
TIMES = {"opens": "1s", "first_bid": "2s", "closes": "5s", "allots": "6s", "settles": "7s"}
ORDERS = {"accounts": ["south/cash"], "start": "1h", "close": "2h"}
PRICE = {"date": date(2027, 3, 15), "metal": "gold", "price_e4": 300_000}
NEEDS = {
    "coupons": COUPONS,
    "auction": {"kind": "auction", "id": "a", "series": "BOND", "target": "100 USD", "bids": BIDS}
    | TIMES,
    "offer": {"kind": "offer", "series": "BOND", "amount": "100 USD BOND", "price": 99} | ORDERS,
    "commodity": {"kind": "commodity", "series": "GOLD", "price": 2000},
    "credit": {"kind": "intraday-credit", "haircut": 10},
    "dated type": script("cb", "PRICE_FIX", PRICE),
    "late fixing": script(
        "cb", "PRICE_FIX", PRICE | {"date": date(2027, 3, 12)}, expect_code="E_LATE"
    ),
    "expiring claim": claim(date(2027, 3, 15)),
    "dated trade": dated_trade(),
    "dated row": log(settlement_date=TUESDAY),
    "payment in a window": verb(pay="10 USD SLOW"),
    "sale in a window": verb(sell="10 USD SLOW", **{"for": "10 USD"}),
    "row in a window": log(quantity="10 USD SLOW"),
    "load in a window": dvp("SLOW"),
}
NO_NEEDS = {
    "cash": verb(pay="10 USD"),
    "another series": verb(pay="10 USD BOND"),
    "refused in a window": verb(pay="600 USD SLOW", expect_code="E_WINDOW"),
    "wrong role": script("north", "PRICE_FIX", PRICE, expect_code="E_ROLE"),
    "lasting claim": claim(TUESDAY),
    "row": log(),
    "load": dvp("BOND"),
    "transfers": {"kind": "transfers"} | STEADY,
}


def text_of(*workloads, **fields):
    return to_toml(tomllib.loads(MARKET) | {"workload": list(workloads)} | fields)


def has_days(scenario):
    return any(isinstance(workload, Days) for workload in scenario.workload)


def warnings_of_days(text):
    reported = []
    scenario = load_text(text, report=reported.append)
    return scenario, [item for item in reported if 'kind = "days"' in str(item)]


def ran(text):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return chainsim.run(text)


def test_every_workload_states_whether_it_needs_days():
    assert [kind for kind, class_ in WORKLOADS.items() if "NEEDS_DAYS" not in vars(class_)] == []


@pytest.mark.slow
@pytest.mark.parametrize("name", NEEDS)
def test_a_need_loads_as_if_the_file_ended_with_days(name):
    scenario, warned = warnings_of_days(text_of(NEEDS[name]))
    assert (scenario, warned) == (load_text(text_of(NEEDS[name], {"kind": "days"})), [])


@pytest.mark.slow
@pytest.mark.parametrize("name", NO_NEEDS)
def test_a_file_without_a_need_gets_neither_days_nor_a_warning(name):
    scenario, warned = warnings_of_days(text_of(NO_NEEDS[name]))
    assert (has_days(scenario), warned) == (False, [])


def test_the_window_of_a_scripted_series_needs_days():
    terms = {"id": "NEW", "instrument": "bond", "currency": "USD", "issuer_account": "mof/cash"}
    terms |= {"issue_date": date(2027, 3, 15), "maturity_date": date(2030, 3, 15)}
    terms |= {"denomination": "1 USD", "rules": {"window_days": 7, "window_limit": "500 USD NEW"}}
    definition = script("mof", "SERIES_DEFINE", terms, cosigners=["cb"])
    assert not has_days(load_text(text_of(definition)))
    assert has_days(load_text(text_of(definition, verb(at="2h", pay="10 USD NEW"))))


@pytest.mark.slow
def test_a_file_that_opens_a_day_or_expects_none_stays_unchanged():
    opening = script("cb", "DAY_OPEN", {"date": date(2027, 3, 15)})
    refused = script("cb", "PRICE_FIX", PRICE, expect_code="E_DATE")
    counted = {"receipts": [{"tx": "REDEEM", "code": "E_DATE", "count": 1}]}
    texts = text_of(COUPONS, opening), text_of(COUPONS, refused), text_of(COUPONS, expect=counted)
    for scenario, warned in map(warnings_of_days, texts):
        assert (has_days(scenario), warned) == (False, [])
    counted["receipts"][0]["count"] = 0
    assert has_days(load_text(text_of(COUPONS, expect=counted)))


def test_short_days_begin_with_those_of_the_coupons():
    calendar = {"start": date(2027, 3, 15), "day": "20s"}
    scenario = load_text(text_of(COUPONS | {"start": "30s"}, calendar=calendar, duration="2m"))
    assert scenario.workload[-1] == Days(start=30_000_000)


@pytest.mark.slow
@pytest.mark.parametrize("write", [brief_toml, resolved_toml])
@pytest.mark.parametrize("name", ["coupons", "auction", "dated type", "payment in a window"])
def test_a_saved_scenario_without_days_repeats_without_them(write, name):
    as_released = load_text(text_of(NEEDS[name]), stored=True)
    assert not has_days(as_released)
    scenario, warned = warnings_of_days(write(as_released))
    assert (has_days(scenario), len(warned)) == (False, 1)
    assert not has_days(load_text(write(as_released), overrides=["consensus.protocol=qbft"]))


@pytest.mark.slow
def test_a_session_saved_after_a_refusal_for_lack_of_a_day_keeps_it(tmp_path):
    net = cluster(scenario=text_of())
    assert net.party("north").pay("10 USD SLOW", to="south").code == "E_WINDOW"
    net.run_for("5s")
    net.save(tmp_path / "session.toml")
    with pytest.warns(chainsim.ScenarioWarning, match='kind = "days"'):
        again = chainsim.run(tmp_path / "session.toml")
    assert again.digest == net.digest


def test_an_older_schema_warns_with_the_steps_path():
    # Old version: up to schema 5, the loader opens no business days for a step that needs one.
    text = text_of(schema=5, steps=[PARTIES | {"pay": "1 USD"}, PARTIES | {"pay": "1 USD SLOW"}])
    with pytest.warns(chainsim.ScenarioWarning) as caught:
        assert not has_days(chainsim.load(text))
    assert [str(warning.message) for warning in caught] == [
        'steps[1] needs a business day, but none is opened; add a workload of kind = "days"'
    ]


def test_a_market_without_a_central_bank_stays_valid_and_warns():
    genesis = tomllib.loads(MARKET)["genesis"]
    del genesis["parties"][1]
    scenario, warned = warnings_of_days(text_of(NEEDS["payment in a window"], genesis=genesis))
    assert (has_days(scenario), len(warned)) == (False, 1)


@pytest.mark.slow
def test_no_generated_file_is_refused_for_lack_of_an_open_day():
    names = list(NEEDS)
    for seed in range(sized(len(names), 200)):
        draw = Stream(seed, "needed days")
        # Each need comes alone once, since one need opens the days for all others.
        chosen = {names[seed % len(names)], *draw.sample(names, seed // len(names) % 3)}
        workloads = [NEEDS[name] for name in sorted(chosen)]
        workloads += draw.sample(list(NO_NEEDS.values()), 2)
        run = ran(text_of(*draw.sample(workloads, len(workloads)), seed=seed))
        details = run.transactions["detail"]
        assert details
        assert "no business day is open" not in details, (seed, chosen)


@pytest.mark.slow
def test_the_readmes_recipe_pays_a_coupon():
    run = ran("""
        schema = 6
        name = "recipe"
        extends = "programme"
        replace = ["workload", "expect"]
        duration = "190d"
        consensus.signatures = "fast"
        workload = [{ kind = "coupons" }]
        steps = [
          { onboard = "ann", by = "exchange-a", country = "AE" },
          { pay = "333 USD BOND", from = "bank-a", to = "ann" },
        ]
    """)
    assert run.ok
    assert payouts(run, "ann/cash") == [("coupon", 11_66, "on-time", "")]


def payouts(run, account="north/cash"):
    columns = ("cash_to", "kind", "amount_minor", "outcome", "reason")
    rows = zip(*(run.settlements[column] for column in columns), strict=True)
    return sorted(row[1:] for row in rows if row[0] == account and row[1] in PAYOUTS)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("others", "fields"),
    [
        ([], {"schema": 5}),
        ([], {"schema": 5, "duration": "60s", "calendar": {"start": date(2027, 3, 15)}}),
        ([{"kind": "days", "count": 1}], {}),
    ],
    ids=["no days", "no short days", "too few days"],
)
def test_payouts_that_are_refused_for_lack_of_their_day_are_unpaid(others, fields):
    run = ran(text_of(COUPONS | {"series": ["BILL", "BOND"]}, NO_NEEDS["cash"], *others, **fields))
    assert payouts(run) == [
        ("coupon", 20_00, "unpaid", "E_NOT_DUE"),
        ("redemption", 3000_00, "unpaid", "E_NOT_MATURE" if others else "E_DATE"),
    ]
    assert run.summary.settlement.market["final_by_value_date_ppm"] == 333_333


@pytest.mark.slow
def test_a_refused_repayment_is_unpaid_although_the_run_ends_before_the_close():
    genesis = tomllib.loads(MARKET)["genesis"]
    genesis["parties"][0]["balance"] = ["100 USD"]
    busy = verb(at="151199990ms", pay="1 USD", expect_code="any")  # The run doesn't end idle.
    run = ran(text_of(COUPONS | {"series": ["BILL"]}, busy, genesis=genesis))
    assert ("redemption", 3000_00, "unpaid", "E_FUNDS") in payouts(run)
