"""``show`` takes terms, licences, owners, names and days from the ledger."""

import json
import shutil
from pathlib import Path

import pytest

import chainsim
from chainsim.api.browsing import chain_of_run
from chainsim.runs.replay import replay
from chainsim.support.exit_codes import Refused
from nodes.ledger.execution import Ledger
from tests.unit.chain.browse.market import day, market, sent, transfer
from tests.unit.chain.edits import execute
from tests.unit.report.explorer import explorer_agrees

pytestmark = pytest.mark.slow

STORED = Path(__file__).parents[3] / "stored"


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    scenario = market(
        day(1),
        sent("mof", "TAX_RATE_SET", "cb", series="NOTE", party="ash", rate=3.75),
        sent("ash", "ACCOUNT_OPEN", id="elm", owner="ash"),
        sent("cb", "FREEZE", party="ivy", order="court"),
        transfer("elm"),
        sent("reg", "LICENCE_SET", party="fir", state="SUSPENDED"),
        day(2),
        transfer(),
        faults=[{"kind": "crash", "node": "v3", "at": "1s", "for": "1s"}],
    )
    # Old version: from rules version 9, no account can have the id of another party.
    scenario["genesis"]["rules_version"] = 8
    return chainsim.run(scenario, out=tmp_path_factory.mktemp("state"))


@pytest.fixture
def folder(run, tmp_path):
    return shutil.copytree(run.folder, tmp_path / "copy")


def edit_summary(folder, path, value):
    summary = part = json.loads((folder / "summary.json").read_bytes())
    for step in path[:-1]:
        part = part[step]
    part[path[-1]] = value
    (folder / "summary.json").write_text(json.dumps(summary))


def test_an_asset_has_its_terms_in_force(run):
    note = run.chain.holders("NOTE")
    assert list(note.terms["terms"]["tax"]["holders"]) == [{"party": "ash", "rate_e4": 37_500}]
    assert "10 %, 3.75 % for ash" in repr(note)


def test_a_suspended_licence_shows_for_the_exchange_and_its_customer(run):
    assert (run.chain.account("fir").licence, run.chain.account("ash").licence) == (
        "SUSPENDED",
        None,
    )
    assert run.chain.account("ivy").notes == (
        "In force since block 4: cb freezes all accounts of ivy, citing court.",
        "The exchange fir has the licence state SUSPENDED.",
    )


def test_a_holders_page_names_the_order_of_each_frozen_amount():
    def freeze(sender, amount, order):
        return sent(sender, "FREEZE", account="ash/cash", amount=amount, order=order)

    scenario = market(day(1), freeze("cb", "12.50 USD", "court"), freeze("reg", "3 USD", "tax"))
    assert chainsim.run(scenario).chain.account("ash").notes == (
        "In force: cb has frozen 12.50 USD in ash/cash, citing court.",
        "In force: reg has frozen 3.00 USD in ash/cash, citing tax.",
    )


def test_owners_and_orders_of_missing_blocks_come_from_the_state(folder):
    execute(folder, "DELETE FROM blocks WHERE height IN (3, 4)")
    chain = chain_of_run(folder)
    assert chain.find("account elm").owner == "ash"
    assert "In force: cb has frozen all accounts of ivy." in chain.account("ivy").notes


def test_an_account_with_the_id_of_another_party_is_kept_apart_from_it(run):
    for name in ("elm", "Elm Bank", "party elm"):
        assert [each.account for each in run.chain.find(name).statements] == ["elm/cash"]
    account = run.chain.find("account elm")
    assert (account.owner, [each.account for each in account.statements]) == ("ash", ["elm"])
    assert run.chain.transaction("ash#2").line == "ash pays elm (account of ash) 1.00 USD"
    for name in ("ash#2", "accounts"):
        assert "elm (account of ash)" in repr(run.chain.find(name))
    assert set(explorer_agrees(run.folder)) == {""}


def test_blocks_are_executed_only_for_a_page_whose_state_is_not_stored(folder, monkeypatch):
    earlier = STORED / "54e9525/verbs-1-94f1160f"
    with monkeypatch.context() as patch:
        patch.delattr(Ledger, "execute_block")
        stored = chain_of_run(folder).programme()
        for name in ("", "3", "3.0", "transactions", "accounts", "assets", "parties"):
            assert repr(chain_of_run(earlier).find(name))
    tokens = chain_of_run(earlier).programme().tokens
    assert [(token.id, token.outstanding.major) for token in tokens] == [
        ("BOND", 1000),
        ("GOLD", 4),
    ]
    execute(folder, "DELETE FROM state WHERE kind = 'balance'")
    assert chain_of_run(folder).programme() == stored


@pytest.mark.parametrize(
    ("statement", "reason"),
    [
        ("DROP TABLE origin", "stored neither it nor the signed transactions"),
        ("DELETE FROM batches WHERE height = 2", "lacks block 2"),
        ("UPDATE blocks SET state_root = '' WHERE height = 2", "executing block 2 doesn't give"),
    ],
)
def test_pages_without_a_state_say_why(folder, statement, reason):
    execute(folder, "DROP TABLE state")
    execute(folder, statement)
    chain = chain_of_run(folder)
    for name in ("NOTE", "ivy", "programme"):
        assert reason in chain.find(name).notes[0]
    assert "In force since block 4" in chain.account("ivy").notes[1]
    with pytest.raises(Refused, match=reason):
        chain.programme()


LABELS = [
    (("clock", "first"), "2027-02-22"),
    (("clock", "closed"), ["2027-03-02"]),
    (("clock", "openings_us"), [0, 1, 2, 3]),
    (("clock", "day_us"), 0),
    (("party_names",), {"elm": "Oak Bank", "ash": "Elm Bank"}),
    (("nodes", 0, "name"), "Elm Bank"),
    (("virtual_time_us",), 1),
]
FACTS = [
    (("scenario",), "other"),
    (("faults",), []),
    (("service", "combined", "periods"), []),
    (("service", "periods"), []),
    (("transactions", "final"), 99),
]


@pytest.mark.parametrize(("path", "value"), LABELS)
def test_an_edited_summary_changes_no_signed_name_or_date(run, folder, path, value):
    edit_summary(folder, path, value)
    for name in ("Elm Bank", "ash", "parties", "8"):
        assert repr(chain_of_run(folder).find(name)) == repr(run.chain.find(name))
    assert "Tuesday 2027-03-02" in repr(run.chain.block(8))


def test_a_calendar_date_after_the_business_day_names_both():
    scenario = market(day(1), transfer() | {"at": "25h"}, duration="26h")
    scenario["calendar"]["day"] = "24h"
    assert "2027-03-02 (business day 2027-03-01)" in repr(chainsim.run(scenario).chain.block(2))


@pytest.mark.parametrize(("path", "value"), LABELS + FACTS)
def test_a_replay_reports_an_edit_of_what_show_reads_in_the_summary(run, folder, path, value):
    edit_summary(folder, path, value)
    assert f"field {path[0]} of" in replay(run.scenario, folder, compares_results=True).damage


def test_a_replay_reports_a_hidden_fork_whichever_release_the_summary_names(tmp_path):
    forked = chainsim.run(
        "besu-restart-forks", settings={"consensus.signatures": "fast"}, out=tmp_path
    )
    assert replay(forked.scenario, forked.folder, compares_results=True).equal
    for field, value in (("fork", None), ("version", "0.12.0")):
        edit_summary(forked.folder, [field], value)
        assert (
            "field fork of" in replay(forked.scenario, forked.folder, compares_results=True).damage
        )


def test_an_unknown_code_is_an_unknown_name_and_an_unused_one_an_empty_list(run):
    assert run.chain.find("e_frozen").transactions == ()
    with pytest.raises(Refused, match="The nearest names: E_FROZEN"):
        run.chain.find("E_FROZN")


def test_a_view_begins_once_in_each_epoch_although_its_old_leader_enters_it_later(tmp_path):
    faults = [
        {"kind": "crash", "node": "primary", "at": "1500ms", "for": "7500ms"},
        {"kind": "rotate-key", "node": "v2", "at": "13s"},
        {"kind": "crash", "node": "primary", "at": "20500ms"},
    ]
    run = chainsim.run(market(*[transfer()] * 22, faults=faults, duration="60s"), out=tmp_path)
    lives = [each.life for each in run.chain.transactions(f"ash#{n}" for n in range(1, 23))]
    first_us, second_us = sorted(
        {event.at_us for life in lives for event in life if event.text == "view 1 began"}
    )
    assert first_us < 9_000_000 < 20_500_000 < second_us
