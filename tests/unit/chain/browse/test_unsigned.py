"""Unsigned tables of a run never replace what its chain has signed."""

import sqlite3
from contextlib import closing

import pytest

import chainsim
from chainsim.chain.entries import read_chain
from tests.unit.chain.browse.market import day, market, sent

pytestmark = pytest.mark.slow


def forge(folder, *statements):
    with closing(sqlite3.connect(folder / "chain.sqlite")) as database, database:
        for statement in statements:
            database.execute(statement)


def test_a_forged_log_replaces_no_signed_reference_or_id(tmp_path):
    paid = {"pay": "1 USD", "from": "ash", "to": "elm", "reference": "invoice-2"}
    queued = sent("ash", "PAYMENT_QUEUE", id="q-1", source="ash/cash", target="elm/cash")
    queued["body"]["amount"] = "2.00 USD"
    folder = chainsim.run(market(day(1), paid, queued, duration="5s"), out=tmp_path).folder
    forge(folder, "CREATE TABLE log AS SELECT height, position, 'forged' reference FROM receipts")
    chain = chainsim.open_run(folder).chain
    [statement] = chain.account("elm").statements
    assert [deal.reference for deal in statement.deals] == ["invoice-2", "q-1"]
    assert chain.transaction("invoice-2").references == ("invoice-2",)
    assert chain.transaction("q-1").references == ("q-1",)
    assert not {"TRANSFER", "PAYMENT_QUEUE"} & {it.type for it in chain.find("forged").transactions}


def test_a_forged_table_of_names_renames_no_holder_in_an_export(tmp_path):
    scenario = market(day(1), duration="2s")
    scenario["genesis"]["parties"].append({"id": "credit", "name": "Crédit", "role": "bank"})
    folder = chainsim.run(scenario, out=tmp_path).folder
    forge(
        folder, "UPDATE party_names SET name = 'X'", "INSERT INTO party_names VALUES ('ash', 'Y')"
    )
    assert read_chain(folder / "chain.sqlite").party_names == {"credit": "Crédit"}
