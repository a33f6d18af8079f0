"""Statements of one account, and the entries that the first question about a log has."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, load_text
from tests.simulation.markets.euro_market import MARKET as EURO_MARKET
from tests.unit.scenarios.files.answers import refused
from tests.unit.scenarios.imported_tables import loaded as loaded_table
from tests.unit.scenarios.payment_logs import (
    BOND,
    OUT_THEN_IN,
    OWN,
    SIGNED,
    loaded,
    payments,
    rows_of,
)
from tests.unit.scenarios.registers import imported, proposal


def asked(folder: Path, text: str, options: str = "") -> str:
    with pytest.raises(ScenarioErrors) as refusal:
        loaded(folder, text, options)
    return str(proposal(refusal.value))


@pytest.mark.parametrize("cell", ["-5.00", "\u22125.00", "(5.00)", "5.00-", "-€5.00", "5.00 DR"])
def test_negative_amount_is_a_question_whose_answer_gives_the_direction(
    tmp_path: Path, cell: str
) -> None:
    text = SIGNED.format(cell)
    assert asked(tmp_path, text, f'{OWN}, unreadable = "skip"').endswith('negative = "?" }')
    assert payments(tmp_path, text, f'{OWN}, negative = "debit"') == OUT_THEN_IN


def test_negative_amounts_may_be_credits(tmp_path: Path) -> None:
    found = payments(tmp_path, SIGNED.format("-5"), f'{OWN}, negative = "credit"')
    assert found == [(to, from_, amount) for from_, to, amount in OUT_THEN_IN]


def test_sign_does_not_reverse_columns_that_already_give_the_direction(tmp_path: Path) -> None:
    text = "Time,From,To,Amount\n09:00,north,south,-5\n10:00,east,north,7\n"
    assert 'negative = "?"' in asked(tmp_path, text, 'negative = "debit"')
    assert payments(tmp_path, text, 'negative = "ignore"') == OUT_THEN_IN


def test_sign_must_agree_with_the_side(tmp_path: Path) -> None:
    text = "Time,Party,Counterparty,Side,Amount\n09:00,north,south,D,-5\n10:00,north,east,{},7\n"
    assert payments(tmp_path, text.format("C"), 'negative = "debit"') == OUT_THEN_IN
    with pytest.raises(ScenarioErrors, match=r'line 3.*the side "D" contradicts the amount 7'):
        loaded(tmp_path, text.format("D"), 'negative = "debit", unreadable = "skip"')


@pytest.mark.parametrize(
    "rows",
    [
        "27.03.2026,south,5.00,\n27.03.2026,east,0.00,7.00\n",
        "27.03.2026,south,5.00,\n27.03.2026,east,,7.00\nTotal,,5.00,7.00\n",
    ],
)
def test_debit_and_credit_columns_with_dates_only_need_one_answer(
    tmp_path: Path, rows: str
) -> None:
    text = f"Date,Name,Debit,Credit\n{rows}"
    first = asked(tmp_path, text)
    assert all(f'{it} = "?"' in first for it in ("Date", "Debit", "Credit", "from"))
    meanings = 'meanings = { Date = "date", Name = "to", Debit = "paid", Credit = "received" }'
    assert payments(tmp_path, text, f'{OWN}, {meanings}, units.amount = "EUR"') == OUT_THEN_IN


@pytest.mark.slow
def test_first_question_has_the_entries_that_its_answers_may_need(tmp_path: Path) -> None:
    text = "Tag,Zeit,Ort,Wer,Summe\n5/4/2026,09:00,CET,south,-5\n5/4/2026,10:00,CEST,east,7\n"
    first = asked(tmp_path, text)
    for entry in ("dates", "weekends", "timezone", "negative", "from", "to", "role"):
        assert f'{entry} = "?"' in first
    assert "quantity" not in first
    trades = "Zeit,Wer,Summe,Stück\n09:00,south,500,5\n10:00,east,700,7\n"
    assert 'quantity = "?"' in asked(tmp_path, trades)


def test_missing_party_is_asked_as_a_default_and_ignored_columns_stay_so(tmp_path: Path) -> None:
    text = "Time,Channel,Counterparty,Amount\n09:00,ACH,south,5\n"
    mapping = asked(tmp_path, text, 'meanings = { Channel = "ignore" }')
    assert 'Channel = "ignore"' in mapping
    assert 'from = "?"' in mapping


def test_face_value_beside_unknown_headers_is_asked_about(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors) as refusal:
        imported(tmp_path, "balances", "Member,Shares held,Face Value (Rs)\nbank-a,500,10\n")
    assert '"Face Value (Rs)" = "?"' in str(proposal(refusal.value))
    assert 'owner = "?"' in str(proposal(refusal.value))


def test_summary_lists_the_lines_that_the_options_leave_out(tmp_path: Path) -> None:
    text, mapping = "account,amount\nbank-a/cash,5\nbank-b/cash,-5\n", '{file="t.csv",skip=[3]}'
    assert "left out by the options: line 3" in imported(tmp_path, "balances", text, mapping)[1]


def test_rows_on_a_weekend_can_be_moved_to_monday(tmp_path: Path) -> None:
    text = "Time,From,To,Amount\n2026-03-28 09:00,north,south,5\n"
    (row,) = rows_of(loaded(tmp_path, text, 'weekends = "monday"'))
    assert (str(row.date), str(row.time)) == ("2026-03-30", "00:00:00")


def test_side_gives_the_direction_if_signs_are_ignored(tmp_path: Path) -> None:
    text = "Time,Party,Counterparty,Side,Amount\n09:00,north,south,D,-5\n10:00,north,east,C,7\n"
    assert payments(tmp_path, text, 'negative = "ignore"') == OUT_THEN_IN


def test_party_that_pays_for_a_trade_is_its_buyer(tmp_path: Path) -> None:
    text = f"Time,To,ISIN,Nominal,Out,In\n09:00,south,{BOND},100,,5\n10:00,east,{BOND},100,7,\n"
    options = f'{OWN}, meanings = {{ Out = "paid", In = "received" }}'
    assert payments(tmp_path, text, options) == OUT_THEN_IN
    with pytest.raises(ScenarioErrors, match="both an amount paid and one received"):
        loaded(tmp_path, text.replace(",,5", ",1,5"), options)


@pytest.mark.parametrize(("side", "answer"), [("Debit", "buy"), ("Out", "buy"), ("Buy", "debit")])
def test_side_of_the_other_kind_of_row_is_a_question(
    tmp_path: Path, side: str, answer: str
) -> None:
    text = "Time,Party,Counterparty,Side,Amount,ISIN,Nominal\n"
    text += f"09:00,north,south,{side},5,,\n10:00,north,east,{side},7,{BOND},100\n"
    assert f'{side} = "?"' in asked(tmp_path, text)
    assert payments(tmp_path, text, f'names.{side} = "{answer}"') == OUT_THEN_IN


@pytest.mark.parametrize(
    ("cell", "order"), [("27/03/26 09:00", "day"), ("3-27-26", "month"), ("27.03.26", "day")]
)
def test_year_of_two_digits_needs_the_stated_order(tmp_path: Path, cell: str, order: str) -> None:
    text = f"Time,From,To,Amount\n{cell},north,south,5\n"
    assert str(rows_of(loaded(tmp_path, text, f'dates = "{order}-first"'))[0].date) == "2026-03-27"
    assert 'dates = "?"' in asked(tmp_path, text.replace(".", "/"))


@pytest.mark.parametrize("start", ["#", "# of row", "# a, b, c, d, e\n#"])
def test_header_may_begin_with_a_hash(tmp_path: Path, start: str) -> None:
    text = f"{start},Time,Own,Other,Amount\n1,09:00,north,south,5\n2,09:20,north,south,7\n"
    assert 'Own = "?"' in asked(tmp_path, text)


def test_all_unknown_sides_are_asked_at_once_without_an_answer() -> None:
    text = "Time,Party,Counterparty,Direction,Amount\n"
    text += "09:00,bank-a,bank-b,OUTFLOW,100\n10:00,bank-a,bank-b,INFLOW,40"
    assert 'names = { OUTFLOW = "?", INFLOW = "?" }' in str(proposal(refused("log", text)))
    log = loaded_table("log", text, 'FILE.names={ OUTFLOW = "debit", INFLOW = "credit" }').workload[
        1
    ]
    assert [it.from_ for it in log.rows] == ["bank-a", "bank-b"]


def test_reversal_in_a_column_of_debits_is_not_paid_a_second_time(tmp_path):
    rows = "Time,From,To,Out\n10:00,alder/a,birch/a,15.00\n11:00,alder/a,birch/a,-15.00\n"
    (tmp_path / "t.csv").write_text(rows, encoding="utf-8")
    options = '{ file = "t.csv", negative = "ignore", columns.paid = "Out" }'
    with pytest.raises(ScenarioErrors, match="both positive and negative"):
        load_text(f'{EURO_MARKET}[[workload]]\nkind = "log"\nrows = {options}', folder=tmp_path)
