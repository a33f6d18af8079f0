"""The scenario of ``chainsim new`` does what its comments say, and its mistakes get a remedy."""

import re
import warnings

import pytest

import chainsim
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.cli.printed import invoke

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

PARTITION, CHEAT, FORK = "# A partition", "# A cheating leader", "# A fork"


@pytest.fixture
def template(tmp_path):
    assert invoke("new", str(tmp_path / "mine"))[0] == 0
    return (tmp_path / "mine.toml").read_text()


def run(template, *titles):
    """Runs the template after uncommenting the paragraphs with these titles."""
    paragraphs = template.split("\n\n")
    for title in titles:
        [index] = [n for n, text in enumerate(paragraphs) if text.lstrip().startswith(title)]
        paragraphs[index] = re.sub(r'(?m)^  # (?=")', "", paragraphs[index])
    text = "\n\n".join(paragraphs)
    if FORK in titles:
        text = text.replace("# safety", "safety")
    with warnings.catch_warnings(action="error"):
        return chainsim.run(load_text(text))


def warnings_of(text):
    found = []
    load_text(text, report=found.append)
    return [item for item in found if isinstance(item, str)]


def errors_of(text):
    with pytest.raises(ScenarioErrors) as raised:
        load_text(text)
    return [error.message for error in raised.value.errors]


def test_the_template_settles_its_bill_although_the_leader_crashes(template):
    result = run(template)
    assert result.ok
    assert list(result.outages["state"]) == ["changing-leader"]
    assert set(result.settlements["outcome"]) == {"on-time"}
    held = {
        row["account"]: row["amount_major"]
        for row in result.balances.rows()
        if row["asset"] == "TB-91"
    }
    assert held == {
        "bank-a/cash": 50_000_000,
        "bank-b/cash": 40_000_000,
        "exchange-a/cash": 10_000_000,
    }


def test_its_partition_stops_the_ledger_for_half_an_hour(template):
    result = run(template, PARTITION)
    assert result.ok
    assert max(result.outages["length_us"]) // 60_000_000 == 30


def test_its_cheating_leader_is_caught_and_causes_no_fork(template):
    result = run(template, CHEAT)
    assert (result.ok, result.fork) == (True, None)
    assert list(result.outages["state"]) == ["changing-leader"] * 2
    details = dict(zip(result.checks["name"], result.checks["detail"], strict=True))
    assert details["no-honest-accused"].endswith("exchange-b")


@pytest.mark.parametrize("others", [(), (PARTITION, CHEAT)], ids=["alone", "with-all-others"])
def test_its_colluders_fork_the_chain(template, others):
    result = run(template, FORK, *others)
    assert result.ok
    assert len(result.fork.branches) == 2


def test_the_checks_blame_that_fork_on_the_colluders_and_not_on_the_code(template):
    checks = run(template, FORK).checks
    details = dict(zip(checks["name"], checks["detail"], strict=True))
    assert "more validators are faulty than the network" in details["one-prepared-digest"]
    assert "validators executed different batches at height 8" in details["equal-state-roots"]


def test_an_auction_gives_the_average_yield_of_its_allotments(template):
    [auction] = run(template).summary.settlement.auctions
    # (60 x 10.1437 + 40 x 10.5603) / 100, while the last row averages over 60 and 60.
    assert auction.totals["average yield"] == "10.3103"
    assert auction.rows[-1].figures["wtd_avg_yield_pct"].ours == "10.3520"


LICENSED = '"exchange", balance'
UNLICENSED = '"exchange", licence = "NONE", balance'
TRADE = 'quantity = "10000000.00 PKR TB-91", clean_price = 97.60'
LICENSING = '[[workload]]\nkind = "onboarding"\n\n[expect]'
REGISTRAR = '{ id = "secp", role = "registrar" },'


def with_log(template, business):
    """The template with a row of a log in place of its steps."""
    row = f'date = 2027-03-02, time = "14:00", from = "bank-a", to = "exchange-a", {business}'
    without_steps = re.sub(r"(?ms)^steps = \[.*?^\]", "", template)
    return f'{without_steps}[[workload]]\nkind = "log"\nrows = [{{ {row} }}]\n'


@pytest.mark.parametrize("business", [TRADE, 'amount = "5.00 PKR"'], ids=["trade", "payment"])
def test_business_of_an_unlicensed_exchange_gets_a_warning_with_its_remedy(template, business):
    assert warnings_of(with_log(template, business)) == []
    [warning] = warnings_of(with_log(template, business).replace(LICENSED, UNLICENSED))
    assert warning.endswith('add licence = "LICENSED" to "exchange-a" in genesis.parties')


def test_an_exchange_that_a_workload_licenses_gets_no_warning(template):
    text = with_log(template, TRADE).replace(LICENSED, UNLICENSED).replace("[expect]", LICENSING)
    assert warnings_of(text.replace("parties = [", f"parties = [{REGISTRAR}")) == []


@pytest.mark.parametrize("word", ["exchange", "vasp"])
def test_a_bid_of_an_exchange_is_reported_in_the_words_of_the_file(template, word):
    text = template.replace(LICENSED, f'"{word}", balance')
    expected = f'"exchange-a" has the role {word}, and only the role "bank"'
    [warning] = warnings_of(text.replace('dealer = "bank-b"', 'dealer = "exchange-a"'))
    [error] = errors_of(text.replace('id = "march"', 'id = "march"\ndealers = ["exchange-a"]'))
    assert expected in warning
    assert expected in error


@pytest.mark.parametrize("role", ['role = "licensor"', 'role = "bank"'], ids=["validator", "party"])
def test_the_role_regulator_is_answered_with_the_two_regulators(template, role):
    error = errors_of(template.replace(role, 'role = "regulator"', 1))[0]
    assert '"licensor", which licenses exchanges, or the "registrar"' in error
