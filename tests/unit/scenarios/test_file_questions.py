"""A doubtful data file gets a question with a "?", and each answer gives the right values."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.files.questions import MAX_UNSAMPLED, sampled
from scenarios.files.sheets import Row, Sheet
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.imported_tables import CITIES, loaded, meaning
from tests.unit.scenarios.registers import BOND, holdings, proposal
from tests.unit.scenarios.workbook import write_workbook

CUSTODIAN = "FILE.defaults.custodian=bank-a"
HOLDERS = "Holder,Amount\nAlpha Fund,100\nBeta Trust,5\nAll holders,105"


def refused(kind: str, text: str, *more: str) -> ScenarioErrors:
    with pytest.raises(ScenarioErrors) as refusal:
        loaded(kind, text, *more)
    return refusal.value


def total(text: str, *more: str) -> int:
    return sum(holdings(loaded("balances", text, CUSTODIAN, *more)).values()) // 100


@pytest.mark.parametrize(
    ("text", "line", "as_total", "as_record"),
    [
        (HOLDERS, 4, 105, 210),
        ("Holder,Amount\nMarket,7001\nAsh,4000\nElm,2000\nOak,1000", 2, 7000, 14001),
    ],
)
def test_row_that_equals_the_sum_of_the_others_is_a_question_with_two_answers(
    text: str, line: int, as_total: int, as_record: int
) -> None:
    assert f'lines = {{ {line} = "?" }}' in str(proposal(refused("balances", text, CUSTODIAN)))
    assert total(text, f'FILE.lines={{ {line} = "total" }}') == as_total
    assert total(text, f'FILE.lines={{ {line} = "record" }}') == as_record
    [warning] = loaded("balances", text, CUSTODIAN, "schema=1").warnings
    assert "equals the sum of the other rows" in warning


@pytest.mark.parametrize("schema", ["schema=1", "schema=2"])
def test_unanswered_option_is_refused_with_its_question(schema: str) -> None:
    error = refused("balances", HOLDERS, CUSTODIAN, schema, 'FILE.lines={ 4 = "?" }')
    assert "equals the sum of the other rows" in str(error)
    error = refused("bids", "Amount (m),Price\n100,98", schema, 'FILE.decimal="?"')
    assert 'decimal is "." or ","' in str(error)


def test_all_unknown_sides_are_asked_at_once_without_an_answer() -> None:
    text = "Time,Party,Counterparty,Direction,Amount\n"
    text += "09:00,bank-a,bank-b,OUTFLOW,100\n10:00,bank-a,bank-b,INFLOW,40"
    assert 'names = { OUTFLOW = "?", INFLOW = "?" }' in str(proposal(refused("log", text)))
    log = loaded("log", text, 'FILE.names={ OUTFLOW = "debit", INFLOW = "credit" }').workload[1]
    assert [it.from_ for it in log.rows] == ["bank-a", "bank-b"]


def test_column_that_is_given_as_the_amount_replaces_the_one_with_a_known_header() -> None:
    text = "Holder,Shares,Face Value (Rs),Invested (Rs)\nAsh,3,1000,3000\nElm,2,1000,2000"
    assert 'Shares = "?", "Invested (Rs)" = "?"' in str(proposal(refused("balances", text)))
    assert total(text, 'FILE.meanings={ Shares = "ignore", "Invested (Rs)" = "amount" }') == 5000


def test_meanings_select_rows_and_name_a_column_without_a_header() -> None:
    text = "Holder,,Status\nAsh,3,open\nElm,2,shut"
    meanings = 'FILE.meanings={ "column 2" = "amount", Status = "only open" }'
    assert total(text, meanings, "FILE.defaults.asset=PKR") == 3
    error = refused("balances", text, 'FILE.meanings={ "column 2" = "amount", Status = "amount" }')
    assert 'both "column 2" and "Status" are given as the amount' in str(error)


def test_holding_below_the_denomination_gets_one_question_about_its_unit() -> None:
    text = f"Holder,Security,Quantity\nAsh,{BOND},40\nElm,{BOND},25"
    [error] = refused("balances", text, CUSTODIAN).errors
    assert f"40.00 PKR is not a multiple of 100,000.00 PKR, the denomination of {BOND}" in str(
        error
    )
    assert total(text, 'FILE.units.amount="100000"') == 6_500_000
    assert total(text, 'FILE.units.amount="200000"') == 13_000_000


def test_latencies_may_be_separated_by_spaces() -> None:
    spaced = loaded("pairs", "# ours\nFrom To RTT\nOslo  Rome 40ms\nRome Oslo 41ms")
    assert meaning(spaced) == meaning(loaded("pairs", "From,To,RTT\nOslo,Rome,40\nRome,Oslo,41"))


def test_list_of_latencies_between_ip_addresses_is_not_taken_for_a_matrix() -> None:
    text = "From To RTT\n10.0.0.1 10.0.0.2 12\n10.0.0.1 10.0.0.3 14\n10.0.0.2 10.0.0.3 15"
    latency = loaded("pairs", text, 'cities=["10.0.0.1", "10.0.0.2"]').network.latency
    assert [it.ms for it in latency.pairs] == [12, 14, 15]


@pytest.mark.parametrize("name", ["CATEGORIES", "DESCRIPTION", "X-ART"])
@pytest.mark.parametrize("other", ["{name}:Brauch\n", ""])
def test_property_that_divides_the_events_is_a_question(name: str, other: str) -> None:
    labels = [f"{name}:Frei\n", other.format(name=name), f"{name}:Frei\n"]
    events = (
        f"BEGIN:VEVENT\nDTSTART:2021032{day}\nSUMMARY:Tag {day}\n{label}END:VEVENT\n"
        for day, label in enumerate(labels, 3)
    )
    text = f"BEGIN:VCALENDAR\n{''.join(events)}END:VCALENDAR"
    assert f'{name} = "?"' in str(proposal(refused("calendar", text)))
    chosen = loaded("calendar", text, f'FILE.meanings={{ {name} = "only Frei" }}')
    assert [it.day for it in chosen.genesis.calendar] == [23, 25]
    assert name in loaded("calendar", text, "schema=1").warnings[0]


def test_workbook_with_several_matrices_and_wrapped_labels(tmp_path: Path) -> None:
    oslo, rome = "North\nOslo", "South\nRome"
    sheets = {
        name: [["RTT", oslo, rome], [oslo, 1, ms], [rome, ms, 1]]
        for name, ms in (("median", 40), ("worst", 90))
    }
    write_workbook(tmp_path / "t.xlsx", **sheets)
    with pytest.raises(ScenarioErrors, match=r'its sheets are \["median", "worst"\]'):
        load_text(f'{CITIES}network.latency = "t.xlsx"', folder=tmp_path)
    source = CITIES + 'network.latency = { file = "t.xlsx", sheet = "worst" }'
    pairs = load_text(source, folder=tmp_path).network.latency.pairs
    assert {(it.from_, it.to): it.ms for it in pairs}["Oslo", "Rome"] == 90


def test_order_of_unnamed_rows_is_asked_and_repeated_cities_are_numbered() -> None:
    text = "Oslo,Rome,US,US\n1,40,90,95\n41,2,80,85\n91,81,3,9\n96,86,8,4"
    assert 'row_order = "?", measured = "?"' in str(proposal(refused("square", text)))
    scenario = loaded("square", text, 'FILE.row_order="as-columns"', 'FILE.measured="one-way"')
    times = {(it.from_, it.to): it.ms for it in scenario.network.latency.pairs}
    assert (times["Rome", "Oslo"], times["US (2)", "Rome"]) == (41, 86)


def test_totals_outside_the_selected_section_are_no_question() -> None:
    text = "Issued\nHolder,Note,Amount\nAsh,a,3\nElm,b,2\nTotal issued,,5\n"
    text += "Options\nTotal reserved,c,70\nGranted,,20"
    assert total(text, 'FILE.where.section="Issued"') == 5


def test_column_called_unit_may_hold_the_missing_amount_of_bids() -> None:
    assert 'Unit = "?"' in str(proposal(refused("bids", "Unit,Price\n10,98\n100,97")))


def test_questions_that_follow_from_a_guess_stand_below_it() -> None:
    message = str(refused("balances", "Wer,Amount\nAsh,1\nElm,2"))
    certain, _, guessed = message.partition('only if the meanings are like { Wer = "account"')
    assert "unknown party" in guessed
    assert "unknown party" not in certain


def test_sample_for_trials_keeps_rare_values_and_empty_cells() -> None:
    rows = [Row(n + 1, (str(n), "usual")) for n in range(MAX_UNSAMPLED + 1)]
    rows[2000:2002] = [Row(2001, ("2000", "rare")), Row(2002, ("", "usual"))]
    sample = sampled(Sheet("", tuple(rows), ",")).rows
    assert len(sample) < len(rows) / 4
    assert {2001, 2002} <= {it.line for it in sample}
