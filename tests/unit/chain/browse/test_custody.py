"""The investors' holdings at each custodian, on the screens, in the report and in the story."""

import msgspec
import pytest

import chainsim
from chainsim.report.pages import ledger
from tests.simulation.stories.event_table import events
from tests.unit.chain.browse.market import market, sent
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

STEPS = (
    {"onboard": "joy", "by": "fir"},
    {"pay": "70 USD", "from": "ash", "to": "joy"},
    {"pay": "300 USD NOTE", "from": "ash/cash", "to": "ivy"},
    sent("elm", "ACCOUNT_OPEN", "ivy", id="ivy/elm", owner="ivy"),
    {"pay": "100 USD NOTE", "from": "ivy", "to": "ivy/elm"},
    {"freeze": "joy"},
    sent("cb", "FREEZE", account="ivy/cash", amount="2.00 USD", order="writ"),
    {"suspend": "fir"},
)


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return chainsim.run(market(*STEPS, schema=6), out=tmp_path_factory.mktemp("custody"))


def test_a_holding_counts_at_its_accounts_custodian_without_the_firms_own(run):
    assert run.ok
    elm, fir = run.chain.programme().custody
    assert (elm.custodian, elm.licence, elm.customers, elm.is_stranded) == ("elm", None, 1, False)
    assert [(each.major, each.asset) for each in elm.holdings] == [(100, "NOTE")]
    assert (fir.licence, fir.customers, fir.is_stranded) == ("SUSPENDED", 2, True)
    assert [(each.major, each.asset) for each in fir.holdings] == [(200, "NOTE"), (75, "USD")]
    assert [run.chain.account(id_).custody for id_ in ("elm", "fir")] == [elm, fir]
    assert {run.chain.account(id_).custody for id_ in ("ash", "ivy", "fir/cash")} == {None}


def test_a_firms_page_lists_its_customers_accounts_with_their_freezes(run, golden):
    golden("browse-custodian.txt", f"{run.chain.account('fir')!r}\n")


def test_the_json_of_a_firms_page_has_the_programmes_value(run):
    page, programme = (msgspec.to_builtins(run.chain.find(name)) for name in ("fir", "programme"))
    assert page["custody"] == programme["custody"][1]
    frozen = [each["account"] for each in page["customer_holdings"] if each["is_frozen"]]
    assert frozen == ["joy/cash"]


def test_the_story_says_what_a_suspension_left_stranded(run):
    assert "At the end, 2 customers had 200.00 USD of NOTE and 75.00 USD stranded at fir," in told(
        run.summary, run.scenario
    )


def test_a_reinstated_licence_leaves_nothing_stranded():
    run = chainsim.run(market(*STEPS, {"license": "fir"}, schema=6))
    assert events(run.summary)[-1] == "custody | nothing stranded at fir"
    assert "stranded" not in told(run.summary, run.scenario)
    assert "stranded" not in repr(run.chain.programme())


def test_the_report_of_a_market_without_series_has_custody(tmp_path):
    scenario = market({"suspend": "fir"}, schema=6)
    genesis = scenario["genesis"]
    del genesis["series"], genesis["accounts"]
    genesis["parties"][3]["balance"] = genesis["parties"][5]["balance"] = ["1 USD"]
    run = chainsim.run(scenario, out=tmp_path)
    [section] = ledger.read_ledger_measures(run.folder, run.scenario).custody
    assert [row[1:] for row in section.rows] == [("SUSPENDED", "1", "5.00", "USD; stranded")]


def test_a_series_page_gives_its_rules_for_holders_with_units():
    scenario = market()
    scenario["genesis"]["series"][1]["rules"] = {
        "max_balance": "5000.00 USD NOTE",
        "supply_limit": "9000.00 USD NOTE",
        "window_limit": "200.00 USD NOTE",
        "window_days": 7,
        "approval": True,
    }
    page = " ".join(repr(chainsim.run(scenario).chain.holders("NOTE")).split())
    assert "holding limit 5,000.00 USD of NOTE for each holder" in page
    assert "transfer limit 200.00 USD of NOTE for each holder in 7 days" in page
    assert "transfers need an approval each supply limit 9,000.00 USD of NOTE" in page
