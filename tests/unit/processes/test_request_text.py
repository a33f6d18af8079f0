"""The description of a transaction that its co-signer and its sender read."""

from types import SimpleNamespace

from msgspec.structs import replace

from chainsim.processes.deployed.cosigning.request_text import transaction_rows
from chainsim.processes.deployed.outcomes import Result, named
from nodes.ledger.transactions import SeriesRestrict, Transaction
from nodes.ledger.values.records import Rules
from tests.unit.ledger.samples import define_series
from tests.unit.ledger.support import GENESIS, Desk

FOLDER = SimpleNamespace(spec=SimpleNamespace(genesis=GENESIS))


def fields(body) -> dict[str, str]:
    return {label.strip(): text for label, text in transaction_rows(FOLDER, Transaction(body))[1:]}


def test_a_signer_sees_which_limits_are_set_and_lifted():
    body = SeriesRestrict(series="B", max_abroad_e4=125_000, hold_days=None)
    assert fields(body) == {"series": "B", "max_abroad": "12.5000", "hold_days": "lifted"}


def test_a_limit_of_zero_on_holders_is_not_described_as_no_limit():
    shown = fields(replace(define_series(Desk())[1], rules=Rules(max_investors=0)))
    assert (shown["rules.max_investors"], shown["rules.max_balance"]) == ("0", "no limit")


def test_the_result_of_a_submission_names_a_lifted_limit():
    result = named(Result(), Transaction(SeriesRestrict(series="B", hold_days=None)))
    assert result.body == {"series": "B", "hold_days": "none"}
