"""The comparison with earlier releases reports every difference that no correction explains."""

import pytest

from scenarios.syntax.toml_writer import to_toml
from tests.properties.custody_markets import custody_market
from tests.sources import ROOT
from tests.stored.releases import RELEASES
from tools.acceptance import previous, previous_journals
from tools.acceptance.command import Scale
from tools.acceptance.previous_corrections import CORRECTIONS
from tools.acceptance.previous_probe import results_of
from tools.journal import Journal

SALE = {"sell": "1000 USD BOND", "from": "ida/safe", "to": "north", "for": "900 USD"}


@pytest.fixture(scope="module")
def sale(tmp_path_factory):
    """A market with one sale from a securities account, and its results under both releases."""
    market = custody_market(0) | {"schema": 6, "steps": [SALE], "duration": "10s", "workload": []}
    market["genesis"]["parties"][4:] = [
        {"id": "east", "role": "exchange"},
        {"id": "north", "role": "bank", "balance": ["900 USD"]},
        {"id": "ida", "role": "investor", "custodian": "east", "balance": ["1 USD"]},
    ]
    safe = {"id": "ida/safe", "owner": "ida", "custodian": "north", "balance": ["1000 USD BOND"]}
    market["genesis"]["accounts"] = [safe]
    path = tmp_path_factory.mktemp("previous") / "sale.toml"
    path.write_text(to_toml(market), "utf-8")
    return market, *(results_of(str(path), {"as_release": it}) for it in ("0.13.0", "0.14.0"))


@pytest.mark.slow
def test_cash_in_a_securities_account_is_an_unexplained_difference(sale):
    market, usual, named = sale
    assert usual["steps"] == named["steps"] == ["OK"]
    reported = previous.judge_market(market, "0.13.0", usual, named, usual)
    assert reported == ("unexplained", "balances, cash in ida/safe instead of ida/cash")


@pytest.mark.slow
def test_a_correction_explains_neither_a_new_failure_nor_a_further_difference(sale):
    market, usual, named = sale

    def judged(today, uncorrected):
        return previous.judge_market(market, "0.14.0", named, today, uncorrected)[0]

    assert judged(usual, named) == "No cash in a securities account"
    assert judged(usual | {"exit code": 1}, named) == "unexplained"
    assert judged(usual, named | {"steps": ["E_FUNDS"]}) == "unexplained"
    assert judged({"refused": "an error"}, named) == "unexplained"


@pytest.mark.slow
def test_only_a_purchase_that_lacked_its_price_may_change_its_account(sale):
    market, results, _ = sale

    def bought(account, *unpaid):
        accounts = {"cash accounts": {"sell-1 to": account}, "balances": {account: len(unpaid)}}
        return results | accounts | {"unpaid": unpaid, "exit code": 1}

    def judged(release, earlier, today):
        return previous.judge_market(market, release, earlier, today, earlier)

    named, usual, refused = bought("ida/safe"), bought("ida/cash"), bought("ida/cash", "sell-1")
    assert judged("0.15.0", refused, named)[0] == "A purchase finds its cash"
    assert judged("0.15.0", usual, named)[0] == "unexplained"
    assert judged("0.14.0", named, refused)[1].endswith("sell-1 lacks its price")


@pytest.mark.slow
def test_a_comparison_of_nothing_fails():
    journal, scale = Journal(), Scale(1)
    refused = {release: {"1": (previous.REFUSED, "")} for release in previous.RELEASES}
    for step in previous.steps(scale):
        journal.add(step.name, refused if step.name.startswith("markets") else {})
    assert [row.ok for row in previous.verdicts(journal, scale) if row.wanted] == [False] * (
        2 * len(previous.RELEASES) + len(previous_journals.COMMITS)
    )


def test_every_release_since_0_13_0_is_compared():
    assert tuple(previous.RELEASES.values()) == RELEASES[RELEASES.index("696ca9d") :]


@pytest.mark.parametrize(
    ("group", "situation", "judgement"),
    [
        (None, "edited", previous_journals.LOST),
        ({"check": "liveness"}, "edited", previous_journals.LOST),
        ({"check": "agreement"}, "edited", previous_journals.REPEATED),
        ({"check": "agreement", "recorded_by": "0.15.0"}, "edited", previous_journals.STANDS),
        ({"check": "agreement", "faults": ["link"]}, "edited", previous_journals.OTHER_FAULTS),
        (None, "repaired", previous_journals.PASSES),
        ({"check": "agreement"}, "repaired", previous_journals.FALSE_ALARM),
        ({"check": "agreement", "recorded_by": "0.8.0"}, "repaired", previous_journals.STANDS),
    ],
)
def test_a_resumed_find_must_remain_unless_its_protocol_is_repaired(group, situation, judgement):
    find = {"check": "agreement", "also": [], "faults": ["restart"]}
    groups = [find | group] if group else []
    situation = previous_journals.SITUATIONS[situation]
    assert previous_journals.judge(find, groups, situation) == judgement


@pytest.mark.parametrize("correction", CORRECTIONS, ids=lambda correction: correction.name)
def test_the_upgrade_notes_name_each_correction_under_its_release(correction):
    notes = (ROOT / "docs/upgrading.md").read_text("utf-8")
    section = notes.partition(f"## From {correction.release}")[2].partition("\n## ")[0]
    assert correction.name in section
