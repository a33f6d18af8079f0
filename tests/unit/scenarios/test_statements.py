"""Statements of one account, and the entries that the first question about a log has."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.registers import imported, proposal
from tests.unit.scenarios.test_log import loaded, rows_of

OWN = 'defaults = { from = "north" }'
SIGNED = 'Time,Counterparty,Amount\n09:00,south,"{}"\n10:00,east,7.00\n'
OUT_THEN_IN = [("north", "south", "5.00 EUR"), ("east", "north", "7.00 EUR")]


def payments(folder: Path, text: str, options: str) -> list[tuple[str, str, str]]:
    rows = rows_of(loaded(folder, text, options))
    return [(it.from_, it.to, str(it.amount)) for it in rows]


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


def test_first_question_has_the_entries_that_its_answers_may_need(tmp_path: Path) -> None:
    text = "Tag,Zeit,Ort,Wer,Summe\n5/4/2026,09:00,CET,south,-5\n5/4/2026,10:00,CEST,east,7\n"
    first = asked(tmp_path, text)
    for entry in ("dates", "weekends", "timezone", "negative", "from", "to", "role", "quantity"):
        assert f'{entry} = "?"' in first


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
