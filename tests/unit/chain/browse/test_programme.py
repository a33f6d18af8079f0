"""The programme, in ``show``, ``run.chain``, the report and the test kit."""

import csv
from collections import Counter
from decimal import Decimal

import pytest

import chainsim
from chainsim.api.chains import block_source
from chainsim.chain.walk import Walk
from chainsim.cli.study_run.export import command as export
from chainsim.report.pages import ledger
from chainsim.support.text.transactions import stored_transaction
from chainsim.testing import Cluster
from nodes.ledger.compliance.programme import count_against_cap
from nodes.ledger.values.cap_parts import PARTS_PER_CENT
from nodes.ledger.values.codes import Refused
from tests.cases import sized
from tests.unit.chain.browse.market import market, sent
from tests.unit.chain.edits import execute

pytestmark = pytest.mark.slow

SALE = {"sell": "500 USD NOTE", "from": "fir", "to": "elm", "for": "495 USD"}
SUSPENSION = sent("reg", "LICENCE_SET", party="fir", state="SUSPENDED") | {"at": "9s"}


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return chainsim.run(market(SALE, SUSPENSION), out=tmp_path_factory.mktemp("programme"))


def test_holders_are_parties_and_one_without_a_country_is_not_abroad(run, golden):
    programme = run.chain.programme()
    _, note = programme.tokens
    assert (note.outstanding.major, note.cap_percent, note.holders) == (4000, 40, 3)
    assert (note.abroad.major, note.unknown_country.major) == (500, 500)
    assert note.abroad_percent == Decimal("12.50")
    assert [(cash.major, cash.asset) for cash in note.turnover] == [(495, "USD")]
    assert [(firm.id, firm.licence) for firm in programme.exchanges] == [("fir", "SUSPENDED")]
    assert programme == run.chain.find("programme")
    golden("browse-programme.txt", f"{programme!r}\n")


def test_turnover_leaves_out_the_issuers_sales_and_purchases():
    sales = (("mof", "ash", 90), ("ash", "elm", 95), ("elm", "mof", 97))
    steps = [
        {"sell": "1 oz GOLD", "from": seller, "to": buyer, "for": f"{cash} USD"}
        for seller, buyer, cash in sales
    ]
    scenario = market({"issue": "1 oz GOLD", "to": "mof"}, *steps)
    terms = {"id": "GOLD", "instrument": "commodity", "price": 90, "issuer_account": "mof/cash"}
    scenario["genesis"]["series"].append(terms)
    scenario["genesis"]["parties"].append({"id": "vault", "role": "vault"})
    run = chainsim.run(scenario)
    _, gold, _ = run.chain.programme().tokens
    assert run.ok
    assert (gold.trades, [cash.major for cash in gold.turnover]) == (1, [95])


def test_shares_are_unknown_without_a_cap_and_an_issuers_country():
    scenario = market(SALE)
    del scenario["genesis"]["policies"], scenario["genesis"]["parties"][0]["country"]
    programme = chainsim.run(scenario).chain.programme()
    _, note = programme.tokens
    assert {programme.cap_unused, note.cap_percent, note.abroad, note.abroad_percent} == {None}
    assert "unknown if the issuer has no country" in repr(programme)


@pytest.mark.parametrize(("excess", "codes", "left"), [("0", [], 0), ("0.01", ["E_CAP"], 6000)])
def test_the_unused_cap_can_be_issued_and_no_cent_more(run, excess, codes, left):
    face = run.chain.programme().cap_unused.major + Decimal(excess)
    issue = {"at": "10s", "issue": f"{face} USD BILL", "to": "ash", "price": 99}
    chain = chainsim.run(market(SALE, SUSPENSION, issue)).chain
    assert [entry.code for entry in chain.find("refused").transactions][:1] == codes
    assert chain.programme().cap_unused.major == left


def test_the_report_has_the_programme_in_place_of_its_totals_of_series(run):
    measures = ledger.read_ledger_measures(run.folder, run.scenario, run.summary)
    sections = run.chain.programme().screen(None).sections
    assert [each for each in sections if each not in measures.traded] == measures.programme
    assert all(each in sections for each in measures.traded)
    assert [asset for asset, _, _ in measures.totals] == ["USD"]


def test_the_test_kit_has_the_same_programme_even_while_all_validators_are_down(run):
    cluster = Cluster(run.scenario)
    assert cluster.programme().exchanges[0].licence == "LICENSED"
    cluster.run_for("12s")
    assert cluster.programme() == run.chain.programme()
    cluster.crash(*cluster.nodes)
    cluster.run_for("1s")
    assert not cluster.heights
    assert repr(cluster.programme()) == repr(run.chain.programme())


def _holders(folder):
    """The owner of each account and the country of each party, without the ledger's state."""
    with block_source(folder) as source:
        genesis = source.origin.genesis
    owners = {account.id: account.owner for account in genesis.accounts}
    countries = {party.id: party.country for party in genesis.parties}
    query = "SELECT body FROM transactions NATURAL JOIN receipts WHERE code = 'OK' AND type = ?"
    for type_, known, field in (
        ("ACCOUNT_OPEN", owners, "owner"),
        ("PARTY_REGISTER", countries, "country"),
    ):
        for (text,) in execute(folder, query, type_):
            body = stored_transaction(text, type_).body
            known[body.id] = getattr(body, field)
    return owners, countries


def _investors(run):
    with block_source(run.folder) as source:
        parties = list(source.origin.genesis.parties)
    query = "SELECT body FROM transactions NATURAL JOIN receipts WHERE code = 'OK' AND type = ?"
    for (text,) in execute(run.folder, query, "PARTY_REGISTER"):
        parties.append(stored_transaction(text, "PARTY_REGISTER").body)
    return {party.id for party in parties if party.role == "investor"}


@pytest.mark.parametrize("seed", sized([3, 4], range(50)))
def test_a_generated_market_with_faults_agrees_with_its_exported_tables(tmp_path, seed):
    halves = [["v0", "v1"], ["v2", "v3"]]
    faults = [
        {"kind": "crash", "node": "primary", "at": f"{300 + 70 * seed}ms", "for": "600ms"},
        {"kind": "partition", "groups": halves, "at": f"{4000 - 60 * seed}ms", "for": "400ms"},
    ]
    run = chainsim.run("explore-money", seed=seed, settings={"faults": faults}, out=tmp_path)
    tables = tmp_path / "tables"
    export.main([str(run.folder), "--format", "csv", "-o", str(tables)], standalone_mode=False)
    balances = list(csv.DictReader((tables / "balances.csv").read_text("utf-8-sig").splitlines()))
    owners, countries = _holders(run.folder)
    programme = run.chain.programme()
    assert len(programme.tokens) >= 6
    assert sum(token.cap_used.minor for token in programme.tokens) == programme.cap_used.minor
    for token in programme.tokens:
        held = Counter()
        for row in balances:
            if row["asset"] == token.id:
                held[owners[row["account"]]] += int(row["amount"])
        abroad = sum(held[owner] for owner in held if countries[owner] not in ("PK", "ZZ"))
        assert (token.outstanding.minor, token.holders) == (held.total(), len(+held))
        assert token.abroad.minor == abroad
        query = (
            "SELECT currency, sum(amount) FROM settlements WHERE kind = 'trade' AND series = ? "
            "AND settled_us IS NOT NULL AND 'mof' NOT IN (payer, payee) GROUP BY currency"
        )
        paid = execute(run.folder, query, token.id)
        assert [(cash.asset, cash.minor) for cash in token.turnover] == paid

    investors = _investors(run)
    exported, kept = Counter(), Counter()
    for row in balances:
        if owners[row["account"]] in investors:
            exported[row["asset"]] += int(row["amount"])
    for firm in programme.custody:
        kept.update({amount.asset: amount.minor for amount in firm.holdings})
        listed = Counter()
        for holding in run.chain.account(firm.custodian).customer_holdings:
            listed[holding.balance.asset] += holding.balance.minor
        assert listed == {amount.asset: amount.minor for amount in firm.holdings}
    assert kept == +exported != {}
    for firm in run.summary.highlights.custody or ():
        shown = run.chain.account(firm.custodian).custody
        assert [each.amount for each in firm.holdings] == [each.minor for each in shown.holdings]
        assert (firm.customers, firm.is_stranded) == (shown.customers, shown.is_stranded)

    # These markets may end paused or without a rate, so ask the step that every issue takes.
    with block_source(run.folder) as source:
        walk = Walk(source)
        assert walk.verdict().intact
    count_against_cap(walk.ledger.reader(), programme.cap_unused.minor * PARTS_PER_CENT)
    with pytest.raises(Refused, match="E_CAP"):
        count_against_cap(walk.ledger.reader(), (programme.cap_unused.minor + 1) * PARTS_PER_CENT)
