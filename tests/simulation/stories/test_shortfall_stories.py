"""A vault's shortfall and a token's halt show in the verdict, the figure and on every page."""

import json
import tomllib
from datetime import date

import pytest

import chainsim
from chainsim.api.loading import load
from chainsim.api.proofs import prove
from chainsim.dashboard.app import App
from chainsim.report.pages.ledger import read_ledger_measures
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.figures.highlights.acts import MAX_REDEMPTIONS
from chainsim.results.values.reserves import backing_of
from chainsim.support.text.quantities import format_ppm_percent
from tests.unit.dashboard.support import box, live, screen, until

pytestmark = pytest.mark.slow

FIGURE = "lowest_share_backed_ppm"
TONNE = 1_000
MARKET = """
schema = 6
name = "tea"
duration = "60s"
calendar.start = 2027-07-01
validators = 4
consensus.signatures = "fast"
[genesis]
include = "none"
currencies = ["LKR"]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "central", role = "central-bank" },
  { id = "board", role = "vault" },
  { id = "north", role = "bank", balance = ["1bn LKR"] },
]
series = [{ id = "TEA", instrument = "commodity", unit = "tonne", price = "1000 LKR" }]
"""


def market(*steps: dict, script: tuple[dict, ...] = ()) -> dict:
    """The treasury has 1,000 tonnes of TEA before the ``steps`` and the ``script``."""
    issue = {"at": "1s", "issue": "1000 tonnes TEA", "to": "treasury"}
    document = tomllib.loads(MARKET) | {"steps": [issue, *steps]}
    if script:  # A script that attests must do so for the issue too.
        script = attestation("0.5s", 1000), *script
        document["workload"] = [{"kind": "script", "steps": list(script)}]
    return document


def attestation(at: str, tonnes: int, **more: str) -> dict:
    body = {"series": "TEA", "bars": [{"serial": "LOT", "fine_units": f"{tonnes} tonnes"}]}
    return {"at": at, "from": "board", "tx": "VAULT_ATTEST", "body": body} | more


def sale(at: str, tonnes: int) -> dict:
    return {"at": at, "sell": f"{tonnes} tonnes TEA", "from": "treasury", "to": "north"}


def redemption(at: str, tonnes: int) -> dict:
    return {"at": at, "redeem": f"{tonnes} tonnes TEA", "from": "north"}


def pages(document: dict, run: chainsim.Run) -> list[str]:
    """The token's page, the programme, the report's first screen and the dashboard's panel."""
    app = App(live(load(document)), 1_000)
    until(app.run, 40_000_000)
    in_report = read_ledger_measures(run.folder, load(document)).warnings
    texts = repr(run.chain.holders("TEA")), repr(run.chain.programme()), str(in_report)
    panel = " ".join(box(screen(app, 80, 24), "tokens"))
    return [" ".join(text.split()) for text in (*texts, panel)]


def test_the_smallest_shortfall_does_not_read_as_fully_backed():
    backing = backing_of(10**12 - 1, 10**12, int)
    assert (backing.missing, format_ppm_percent(backing.backed_ppm)) == (1, "99.99 %")


def test_a_refused_attestation_is_a_shortfall_with_the_business_done_since(tmp_path):
    steps = sale("5s", 100), sale("20s", 600), redemption("25s", 200)
    document = market(*steps, script=(attestation("10s", 400),))
    run = chainsim.run(document, out=tmp_path)
    (shortfall,) = run.summary.shortfalls
    assert (run.summary.outcome.concerns, run.summary.exit_code) == (("shortfall",), 1)
    assert (shortfall.max_missing, shortfall.sold, shortfall.redeemed) == (
        600_000,
        600_000,
        200_000,
    )
    assert (shortfall.from_us // 10**6, shortfall.is_over, shortfall.is_recorded) == (
        10,
        False,
        False,
    )
    assert run.summary.measured[FIGURE].value == 250_000  # 200 tonnes are left for 800
    stored = json.loads((run.folder / "summary.json").read_text())
    assert stored["highlights"]["shortfalls"][0]["lowest"]["backed_ppm"] == 250_000
    assert all("40.00 %" in page for page in pages(document, run))


def test_a_later_attestation_ends_the_shortfall_but_not_the_concern(tmp_path):
    script = attestation("10s", 400, expect_code="any"), attestation("20s", 1000)
    document = market(sale("30s", 5), script=script)
    run = chainsim.run(document, out=tmp_path)
    (shortfall,) = run.summary.shortfalls
    assert (shortfall.until_us // 10**6, shortfall.is_over, shortfall.sold) == (20, True, 0)
    assert run.summary.outcome.tone == "warning"
    assert not any("40.00 %" in page for page in pages(document, run))


@pytest.mark.parametrize("is_expected_by_step", [True, False])
def test_an_expected_refusal_is_a_shortfall_too(tmp_path, is_expected_by_step):
    if is_expected_by_step:
        document = market(script=(attestation("10s", 400, expect_code="E_BACKING"),))
    else:
        document = market(script=(attestation("10s", 400),))
        document["expect"] = {"receipts": [{"tx": "VAULT_ATTEST", "code": "E_BACKING", "count": 1}]}
    run = chainsim.run(document, out=tmp_path)
    assert (run.summary.outcome.tone, run.summary.measured[FIGURE].value) == ("warning", 400_000)
    assert run.summary.exit_code == 0
    assert all("40.00 %" in page for page in pages(document, run))


def test_a_workloads_refused_attestation_is_a_shortfall_too():
    document = market()
    document["calendar"]["day"] = "20s"
    # The workload attests its 1,000 tonnes each day, but a script has found and minted more.
    mint = {"series": "TEA", "account": "treasury/cash", "amount": "500 tonnes"}
    minting = {"at": "6s", "from": "treasury", "cosigners": ["central"], "tx": "COMMODITY_MINT"}
    document["steps"][0]["at"] = "3s"
    document["workload"] = [
        {"kind": "commodity", "series": "TEA", "price": 1000, "bars": 1, "bar": "1000 tonnes"},
        {"kind": "script", "steps": [attestation("5s", 1500), minting | {"body": mint}]},
    ]
    summary = chainsim.run(document).summary
    refusals = [tally.type for tally in summary.highlights.receipts if tally.code == "E_BACKING"]
    assert "VAULT_ATTEST" in refusals
    assert summary.measured[FIGURE].value == 666_666


def test_the_uncovered_amounts_follow_a_refused_attestation_and_later_redemptions(tmp_path):
    document = market(sale("5s", 600), redemption("25s", 200), script=(attestation("10s", 400),))
    token = chainsim.run(document, out=tmp_path).chain.holders("TEA")
    assert [part.amount.minor for part in token.uncovered] == [300 * TONNE, 300 * TONNE]


@pytest.mark.parametrize("is_restocked", [False, True])
def test_the_maker_of_a_proof_is_told_of_a_refused_attestation(tmp_path, is_restocked):
    script = attestation("10s", 400), attestation("20s", 1000)
    sales = (sale(f"{second}s", 1) for second in range(21, 41))  # to reach a checkpoint
    document = market(*sales, script=script[: 1 + is_restocked])
    document["consensus"]["signatures"] = "ed25519"
    run = chainsim.run(document, out=tmp_path)
    _, notes = prove(run.folder, run.chain.holders("TEA"))
    assert any("only 40.00 % of TEA" in note for note in notes) != is_restocked


@pytest.mark.parametrize(("bound", "is_met"), [("40%", True), ("40.01%", False)])
def test_a_limit_judges_the_lowest_share_backed(bound, is_met):
    document = market(script=(attestation("10s", 400, expect_code="any"),))
    document["expect"] = {"metric": [{"name": FIGURE, "op": ">=", "value": bound}]}
    assert chainsim.run(document).summary.ok == is_met


def test_many_shortfalls_are_counted_and_only_the_worst_described():
    stocks = [stock for missing in (10, 50, 20, 40, 30) for stock in (1000 - missing, 1000)]
    steps = [{"at": f"{5 + i}s", "attest": f"{stock} tonnes TEA"} for i, stock in enumerate(stocks)]
    shown = overview_of(chainsim.run(market(*steps)).summary)
    count, second, third = [row.text for row in shown.figures if row.label == "shortfall"]
    assert count == "5 in all, of which only the worst 3 are described"
    for text, missing in ((shown.opening, 50), (second, 40), (third, 30)):
        assert f"{missing}.000 tonnes of TEA" in text


def test_reports_give_each_shortfall_a_sentence_and_the_pages_the_last_share(tmp_path):
    stocks = {"10s": 900, "15s": 1000, "25s": 500}
    reports = [{"at": at, "attest": f"{tonnes} tonnes TEA"} for at, tonnes in stocks.items()]
    steps = reports[0], sale("12s", 300), *reports[1:], redemption("30s", 200)
    run = chainsim.run(document := market(*steps), out=tmp_path)
    told = [
        (each.lowest.backed_ppm, each.max_missing, each.sold, each.redeemed, each.is_over)
        for each in run.summary.shortfalls
    ]
    assert told == [(375_000, 500_000, 0, 200_000, False), (900_000, 100_000, 300_000, 0, True)]
    assert (run.summary.outcome.concerns, run.summary.exit_code) == (("shortfall",), 0)
    shown = overview_of(run.summary)
    (row,) = [row.text for row in shown.figures if row.label == "shortfall"]
    assert "500.000 tonnes of TEA" in shown.opening
    assert "100.000 tonnes of TEA" in row
    assert all("37.50 % backed" in page for page in pages(document, run))


def test_a_redemption_above_the_stock_is_refused_for_lack_of_stock():
    report = {"at": "10s", "attest": "100 tonnes TEA"}
    too_large = redemption("20s", 200) | {"expect_code": "E_BACKING"}
    summary = chainsim.run(market(sale("5s", 300), report, too_large)).summary
    assert [act.limit for act in summary.highlights.all_acts if act.kind == "refusal"] == ["stock"]
    assert [shortfall.redeemed for shortfall in summary.shortfalls] == [0]


def test_a_confirmation_of_the_ledgers_figure_does_not_hide_a_refused_attestation(tmp_path):
    confirmation = {"at": "15s", "from": "board", "tx": "VAULT_REPORT", "body": {"series": "TEA"}}
    document = market(script=(attestation("10s", 400), confirmation))
    # Old version: only up to rules version 11 is an attestation of a shortfall refused.
    document["genesis"]["rules_version"] = 11
    run = chainsim.run(document, out=tmp_path)
    assert [shortfall.is_over for shortfall in run.summary.shortfalls] == [False]
    assert run.chain.holders("TEA").refused_backing.backed_ppm == 400_000


@pytest.mark.parametrize("is_resumed", [False, True])
def test_a_token_is_shown_as_halted_until_it_is_resumed(tmp_path, is_resumed):
    steps = [{"at": "10s", "halt": "TEA"}]
    if is_resumed:
        steps.append({"at": "20s", "resume": "TEA"})
    run = chainsim.run(document := market(*steps), out=tmp_path)
    assert ["halted" in page for page in pages(document, run)] == [not is_resumed] * 4
    acts = [(act.verb, act.series) for act in run.summary.highlights.all_acts]
    assert acts == [("halt", "TEA"), ("resume", "TEA")][: len(steps)]


def test_the_holders_uncovered_amounts_and_values_add_up_to_the_shortfall(tmp_path):
    stop = {"at": "20s", "halt": "TEA", "redemptions": "stop"}
    document = market(sale("5s", 333), {"at": "10s", "attest": "899.999 tonnes TEA"}, stop)
    run = chainsim.run(document, out=tmp_path)
    token = run.chain.holders("TEA")
    shares = [(part.owner, part.amount.minor, part.value.minor) for part in token.uncovered]
    assert shares == [("treasury", 66_701, 6_670_100), ("north", 33_300, 3_330_000)]
    assert (token.backing.missing.minor, token.stops_redemptions) == (100_001, True)
    page = " ".join(repr(token).split())
    assert "worth 100,001.00 LKR at the price of 2027-07-01" in page
    assert "333.000 33.3 % 33.300 33,300.00" in page


def test_a_shortfall_of_a_commodity_without_a_price_has_no_value(tmp_path):
    document = market({"at": "10s", "attest": "400 tonnes TEA"})
    del document["genesis"]["series"][0]["price"]
    token = chainsim.run(document, out=tmp_path).chain.holders("TEA")
    assert [(part.amount.minor, part.value) for part in token.uncovered] == [(600_000, None)]
    assert "600.000" in repr(token).splitlines()[-1]


def test_the_events_list_the_first_redemptions_of_a_shortfall_and_add_up_the_rest():
    during = [redemption(f"{12_000 + 100 * n}ms", 1) for n in range(MAX_REDEMPTIONS + 5)]
    short, full = ({"attest": f"{tonnes} tonnes TEA"} for tonnes in (400, 1000))
    before = sale("5s", 300), redemption("7s", 9), short | {"at": "10s"}
    summary = chainsim.run(
        market(*before, *during, full | {"at": "40s"}, redemption("45s", 7))
    ).summary
    acts = [act for act in summary.highlights.all_acts if act.kind == "redemption"]
    told = [(act.subject, act.count, act.amounts[0].amount) for act in acts]
    assert told == [("north", 1, TONNE)] * MAX_REDEMPTIONS + [("north", 5, 5 * TONNE)]


def test_tables_of_tokens_lead_with_troubled_then_large_ones_and_end_with_repaid_ones(tmp_path):
    prices = {"GONE": 9000, "NONE": 9000, "CHEAP": 1, "DEAR": 5000, "HALTED": 2}
    tonnes = {"GONE": 1, "CHEAP": 9000, "DEAR": 10, "HALTED": 1}
    steps = [{"issue": f"{count} tonnes {id_}", "to": "north"} for id_, count in tonnes.items()]
    steps += [{"issue": "20000 LKR BOND", "to": "north"}, {"attest": "1 tonne TEA"}]
    steps += [{"redeem": "1 tonne GONE", "from": "north"}, {"halt": "GONE"}, {"halt": "HALTED"}]
    document = market(*steps)
    series = document["genesis"]["series"]
    series += [series[0] | {"id": id_, "price": f"{price} LKR"} for id_, price in prices.items()]
    series.append(
        {"id": "BOND", "instrument": "bond", "coupon": "7%", "maturity_date": date(2030, 7, 1)}
    )
    chain = chainsim.run(document, out=tmp_path).chain
    expected = ["TEA", "HALTED", "DEAR", "BOND", "CHEAP", "NONE", "GONE"]
    assert list(chain.programme().order) == expected
    rows = repr(chain.programme()).split("turnover\n")[1].splitlines()
    assert [row.split()[0] for row in rows[: len(expected)]] == expected
    assert [match.name for match in chain.find("assets").matches] == ["LKR", *expected]
