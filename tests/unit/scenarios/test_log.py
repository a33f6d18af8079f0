"""The ``log`` workload: reading exports, placing rows in time, and the outcome of each row."""

from __future__ import annotations

import csv
import datetime
import io
import re
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
import xlsxwriter

import chainsim
from chainsim.explore.shrink.passes import drop_workload
from chainsim.results import final_state
from chainsim.results.log_table import log_lines
from chainsim.runs.build import build
from chainsim.terminal.log_delays import delay_lines
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.rng import Stream
from scenarios.schema import Scenario
from tests.unit.scenarios.payment_logs import BANKS, BOND, SCENARIO, loaded, rows_of
from tests.unit.scenarios.registers import remedy as answered_mapping

DAYS = '[[workload]]\nkind = "days"\nstart = "0s"\n'
PAY = "time,from,to,amount,currency\n"


def replayed(scenario: Scenario) -> tuple[dict[str, Any], Any]:
    """The lines of the results by reference, and a function that gives final balances."""
    simulation = build(scenario)
    result = simulation.run()
    assert result.ok
    lines = {
        line.reference: line
        for line in log_lines(simulation.scenario, result.measures.tables, result.chain)
    }
    return lines, final_state.agreed_balance(result.end, result.chain, {})


def generated(seed: int) -> tuple[str, Counter[tuple[str, str]]]:
    """An unsorted log with mixed zones, currencies and kinds, and the changes that it implies."""
    stream, changes, text = Stream(seed, "log"), Counter[tuple[str, str]](), io.StringIO()
    writer = csv.writer(text, delimiter=";")
    writer.writerow(["TRN", "Timestamp", "Sender", "Receiver", "Amount", "Ccy", "ISIN", "Nominal"])
    for number in range(90):
        first = stream.below(3)
        one, other = BANKS[first], BANKS[(first + 1 + stream.below(2)) % 3]
        code, places = (("EUR", 2), ("JPY", 0), ("KWD", 3))[stream.below(3)]
        minor, face = 1 + stream.below(10**4), 0
        if number % 3 == 0:
            code, places, face = "EUR", 2, 100 * (1 + stream.below(20))
            minor = 0 if number % 9 == 0 else face * 99 + stream.below(100)
        payer, payee = (other, one) if face else (one, other)
        changes.update({(f"{payer}/cash", code): -minor, (f"{payee}/cash", code): minor})
        changes.update(
            {(f"{one}/bonds", "BUND"): -face * 100, (f"{other}/bonds", "BUND"): face * 100}
        )
        zone = ("Z", "+01:00", "")[stream.below(3)]
        clock = f"2026-03-27T{8 + stream.below(6):02d}:{stream.below(60):02d}:00{zone}"
        amount = f"{minor // 10**places},{minor % 10**places:0{places}d}" if places else str(minor)
        writer.writerow(
            [f"R/{number}", clock, one, other, amount, code, (face and BOND) or "", face or ""]
        )
    return text.getvalue(), changes


@pytest.mark.slow
@pytest.mark.parametrize(
    "more",
    [
        "",
        'queue = true\n[[faults]]\nkind = "crash"\nnode = "primary"\nat = "9s"\nfor = "5s"\n',
        '[[faults]]\nkind = "crash"\nnodes = ["v0", "v1"]\nat = "8s"\nfor = "5s"\n',
    ],
    ids=["transfers", "queue-and-crash", "outage"],
)
def test_generated_log_ends_with_the_balances_of_an_independent_sum(
    tmp_path: Path, more: str
) -> None:
    content, changes = generated(len(more))
    scenario = loaded(tmp_path, content, 'timezone = "Europe/Berlin"', more)
    assert load_text(resolved_toml(scenario)) == scenario
    lines, balance = replayed(scenario)
    assert [(it.reference, it.outcome) for it in lines.values()] == [
        (f"R/{number}", "settled") for number in range(90)
    ]
    opening = {"EUR": 10**8, "JPY": 10**6, "KWD": 10**9, "BUND": 10**8}
    for (account, asset), change in changes.items():
        assert balance(account, asset, "free") == opening[asset] + change, (account, asset)


def test_each_log_row_gets_its_own_outcome_although_trade_matches_are_delayed(
    tmp_path: Path,
) -> None:
    content = (
        "ref,time,from,to,amount,isin,nominal\n"
        f"trade,09:00:00,north,south,990,{BOND},1000\n"
        "too big,09:07:00,south,east,5000000,,\n"
        "fine,09:08:00,south,east,5,,\n"
        f"unfunded,09:10:00,north,east,9900000,{BOND},10000000\n"
        f"odd lot,09:11:00,north,east,1,{BOND},1\n"
    )
    slow = '[[faults]]\nkind = "pause"\nnode = "primary"\nat = "8s"\nfor = "1500ms"\n'
    lines, _ = replayed(loaded(tmp_path, content, more=slow + DAYS))
    assert {name: (it.outcome, it.reason.partition(":")[0]) for name, it in lines.items()} == {
        "trade": ("settled", ""),
        "too big": ("refused", "E_FREE_BAL"),
        "fine": ("settled", ""),
        "unfunded": ("failed", "expired"),
        "odd lot": ("refused", "E_DENOM"),
    }
    fine, trade = ((lines[it].height, lines[it].position) for it in ("fine", "trade"))
    assert trade < fine, "a payment that may lack funds waits for the earlier steps on its account"
    assert (lines["trade"].ledger_id, lines["odd lot"].ledger_id) == ("trade", "log+0+5")


def test_clean_price_gets_accrued_interest_and_waits_for_its_settlement_date(
    tmp_path: Path,
) -> None:
    content = (
        "Trade ID,Trade date,Time,Party,Counterparty,Side,ISIN,Nominal,Price,Settlement date\n"
        f"T1,27.03.2026,10:00,CREDIT NORD,south,Buy,{BOND},100000,99.123456,30.03.2026\n"
    )
    with pytest.raises(ScenarioErrors, match=r'units = { price = "clean per 100" }'):
        loaded(tmp_path, content, more=DAYS)
    with pytest.raises(ScenarioErrors, match='add a workload of kind = "days"'):
        loaded(tmp_path, content, 'units = { price = "clean" }')
    lines, balance = replayed(loaded(tmp_path, content, 'units = { price = "clean" }', DAYS))
    assert lines["T1"].amount == 9_912_346 + 88_000, "88 days at 0.01 per 100"
    assert balance("north/bonds", "BUND", "free") == 110_000_000
    assert 24_000_000 < lines["T1"].settled_us < 25_000_000


@pytest.mark.parametrize(
    ("cell", "options", "day", "time"),
    [
        ("2026-03-27T08:00:00Z", 'timezone = "Europe/Berlin"', 27, "09:00:00"),
        ("2026-03-30 08:00:00 UTC", 'timezone = "Europe/Berlin"', 30, "10:00:00"),
        ("2026-03-26T23:30:00.123456789-0500", 'timezone = "+05:00"', 27, "09:30:00.123456"),
        ("2026-03-27T08:00:00+09:00", "", 27, "08:00:00"),
        ("20260327T081500", "", 27, "08:15:00"),
        ("03/27/2026 12:05 AM", "", 27, "00:05:00"),
        ("27-Mar-2026 1:05:09.50 pm", "", 27, "13:05:09.5"),
        ("1774598400", 'time_format = "unix", timezone = "CET"', 27, "09:00:00"),
        ("93000", 'time_format = "%H%M%S"', None, "09:30:00"),
        ("9:30", "", None, "09:30:00"),
    ],
)
def test_time_is_read_as_the_local_time_of_the_market(
    tmp_path: Path, cell: str, options: str, day: int | None, time: str
) -> None:
    [row] = rows_of(loaded(tmp_path, f"{PAY}{cell},north,south,1,EUR\n", options))
    assert (row.date, row.time) == (day and datetime.date(2026, 3, day), time)


def test_zone_in_the_header_is_converted_with_the_date_column(tmp_path: Path) -> None:
    content = "Date,Time (UTC),from,to,amount\n2026-03-27,20:00,north,south,1\n"
    [row] = rows_of(loaded(tmp_path, content, 'timezone = "America/New_York"'))
    assert (row.date, row.time, row.settlement_date) == (
        datetime.date(2026, 3, 27),
        "16:00:00",
        None,
    )
    early = content.replace("27,20:00", "28,02:00")
    [row] = rows_of(loaded(tmp_path, early, 'timezone = "America/New_York"'))
    assert (row.date, row.time, row.settlement_date) == (
        datetime.date(2026, 3, 27),
        "22:00:00",
        None,
    )


def test_rows_outside_the_run_are_refused_or_skipped(tmp_path: Path) -> None:
    days = ("03-25", "03-24", "03-28", "03-30", "04-01", "03-31")
    content = PAY + "".join(f"2026-{day} 06:00,north,south,1,EUR\n" for day in days)
    with pytest.raises(ScenarioErrors) as raised:
        loaded(tmp_path, content)
    early, closed, late = (error.message for error in raised.value.errors)
    assert re.search("line 3.*calendar.start = 2026-03-24.*2 such rows", early)
    assert "2026-03-28 is not a business day" in closed
    assert 'duration = "96s"' in late
    lines, _ = replayed(loaded(tmp_path, content, more='outside = "skip"\n'))
    assert [it.due_us for it in lines.values()] == [None, None, None, 30_000_000, None, None]
    assert Counter(it.outcome for it in lines.values()) == {"skipped": 5, "settled": 1}


TRADE = f"time,seller,buyer,amount,isin,quantity\n9:00,north,south,99000,{BOND},100\n"


@pytest.mark.parametrize(
    ("content", "message", "remedy"),
    [
        (
            PAY + "9:00Z,north,south,1,EUR\n9:01,north,south,1,EUR\n",
            "another time zone",
            'timezone = "UTC"',
        ),
        (
            PAY + "9:00,DEUTDEFF,south,1,EUR\n" * 2,
            "not a known party.*2 such rows",
            'names = { DEUTDEFF = "north" }',
        ),
        (PAY + "093000,north,south,1,EUR\n", "expected a time", 'time_format = "%H%M%S"'),
        (PAY + "9:00 IST,north,south,1,EUR\n", "ambiguous", 'time_format = "%H:%M IST"'),
        (PAY + "3/4/2026 9:00,north,south,1,EUR\n", "day or the month", None),
        (PAY + "25:00,north,south,1,EUR\n", "not a valid time", None),
        (PAY + "9:00,north,south,1,USD\n", "USD is not in genesis.currencies", None),
        (PAY + "9:00,north,south,1.5,JPY\n", "line 2, column 4", None),
        (PAY + "9:00,north,south,0,EUR\n", "above zero", None),
        (
            "time,from,to,amount,Devise\n9:00,north,south,1,JPY\n",
            "may be the currency",
            'columns = { currency = "Devise" }',
        ),
        (
            "time,from,to,amount,Tag\n9:00,north,south,1,27.03.2026\n",
            "nothing accounts for",
            'columns = { date = "Tag" }',
        ),
        (
            "time,from,to,amount,State\n9:00,north,south,1,OK\n9:00,north,south,1,Rejected\n",
            "Rejected",
            'where = { State = "OK" }',
        ),
        (TRADE, "990 times its quantity", 'units = { quantity = "1000" }'),
        (
            TRADE.replace("seller,buyer", "payer,payee").replace(",100\n", ",100000\n"),
            "buyer or the seller",
            'columns = { buyer = "payer", seller = "payee" }',
        ),
        (
            f"time,from,to,amount,isin\n9:00,north,south,100,{BOND}\n",
            "no column has its quantity",
            'columns = { quantity = "amount" }, defaults = { amount = "0" }',
        ),
    ],
    ids=range(15),
)
def test_ambiguous_transaction_log_is_refused_with_a_suggestion_that_works(
    tmp_path: Path, content: str, message: str, remedy: str | None
) -> None:
    with pytest.raises(ScenarioErrors, match=message) as raised:
        loaded(tmp_path, content)
    assert len(raised.value.errors) == 1
    if remedy is not None:
        assert re.search(f"{remedy.partition(' ')[0]}|meanings", str(raised.value))
        assert rows_of(loaded(tmp_path, content, remedy))


def test_shrinking_drops_rows_of_a_log(tmp_path: Path) -> None:
    scenario = loaded(tmp_path, PAY + "9:00,north,south,1,EUR\n9:30,east,south,2,EUR\n")
    smaller = [rows_of(it) for it in drop_workload(scenario) if it.workload]
    assert {rows[0].from_ for rows in smaller if len(rows) == 1} == {"north", "east"}


def test_stored_run_lists_rows_and_refusals_by_reference(tmp_path: Path) -> None:
    content = "Ref," + PAY + "A 1,9:00,north,south,1.25,EUR\nB-2,8:00,east,south,2000000,JPY\n"
    run = chainsim.run(loaded(tmp_path, content))
    assert [(it["reference"], it["outcome"], str(it["amount_major"])) for it in run.log.rows()] == [
        ("A 1", "settled", "1.25"),
        ("B-2", "refused", "2000000"),
    ]
    assert any("E_FREE_BAL (B-2: " in row.got for row in run.summary.expectations)


def test_workbook_keeps_the_time_of_day(tmp_path: Path) -> None:
    with xlsxwriter.Workbook(tmp_path / "log.xlsx") as book:
        sheet, stamp = book.add_worksheet(), book.add_format({"num_format": "yyyy-mm-dd hh:mm"})
        sheet.write_row(0, 0, ("time", "from", "to", "amount", "id"))
        for line, hour in enumerate(("00", "14"), start=1):
            sheet.write_datetime(
                line, 0, datetime.datetime.fromisoformat(f"2026-03-27 {hour}:00"), stamp
            )
            sheet.write_row(line, 1, ("north", "south", 0.1, 20260327000000 + line))
    rows = rows_of(load_text(SCENARIO + 'rows = "log.xlsx"', folder=tmp_path))
    assert [(it.time, it.amount, it.reference) for it in rows] == [
        ("00:00:00", "0.10 EUR", "20260327000001"),
        ("14:00:00", "0.10 EUR", "20260327000002"),
    ]


def test_script_columns_fill_nested_fields_and_lists(tmp_path: Path) -> None:
    (tmp_path / "steps.csv").write_text(
        "at,from,tx,id,counterparty,deadline,delivery.source,delivery.target,delivery.amount,"
        "payment.source,payment.target,payment.amount,series,bars[0].serial,bars[0].fine_units,"
        "dates,Desk\n"
        "1s,north,DVP_PROPOSE,t1,south,9s,north/bonds,south/bonds,10000 BUND,south/cash,"
        "north/cash,99.00 EUR,,,,,x\n"
        "2s,north,VAULT_ATTEST,,,,,,,,,,GOLD,0071,400000,,x\n"
        "3s,central,HOLIDAYS_ADD,,,,,,,,,,,,,2026-05-01; 2026-05-04,x\n",
        encoding="utf-8",
    )
    text = SCENARIO.replace('kind = "log"', 'kind = "script"\nsteps = "steps.csv"')
    text = text.replace("schema = 2", "schema = 1")
    read: list[Any] = []
    script: Any = load_text(text, folder=tmp_path, report=read.append).workload[0]
    trade, bars, holidays = (step.body for step in script.steps)
    assert trade["payment"] == {
        "source": "south/cash",
        "target": "north/cash",
        "amount": "99.00 EUR",
    }
    assert bars["bars"] == [{"serial": "0071", "fine_units": 400_000}]
    assert holidays["dates"] == [datetime.date(2026, 5, 1), datetime.date(2026, 5, 4)]
    assert read[0].ignored == ["Desk"]
    content = (tmp_path / "steps.csv").read_text(encoding="utf-8")
    for wrong, message in (
        (
            content.replace("99.00 EUR", "99"),
            "line 2, column 12: expected an amount with its currency",
        ),
        (content.replace(",south/bonds,", ",,"), "line 2: delivery.target: missing"),
    ):
        (tmp_path / "steps.csv").write_text(wrong, encoding="utf-8")
        with pytest.raises(ScenarioErrors, match=message):
            load_text(text, folder=tmp_path)


@pytest.mark.parametrize(
    ("headers", "columns"),
    [
        ("Debtor BIC,Creditor BIC", ""),
        ("Debtor BIC,Creditor BIC", 'from = "Debtor BIC", to = "Creditor BIC"'),
        ("Zahler,Empfänger", 'from = "Zahler", to = "Empfänger"'),
        ("Zahler,Empfänger", "from = 2, to = 3"),
        ("Zahler,Empfänger", 'buyer = "Zahler", seller = "Empfänger"'),
    ],
)
def test_columns_shared_by_payments_and_trades_are_read_with_the_suggested_mapping(
    tmp_path: Path, headers: str, columns: str
) -> None:
    content = f"time,{headers},amount,isin,nominal\n9:00,north,south,5,,\n"
    content += f"9:30,north,south,99,{BOND},100\n"
    with pytest.raises(ScenarioErrors) as raised:
        loaded(tmp_path, content, f"columns = {{ {columns} }}")
    answer = str(answered_mapping(raised.value)).removeprefix('{ file = "log.csv", ')[:-2]
    rows = rows_of(loaded(tmp_path, content, answer))
    assert [(it.from_, it.to) for it in rows] == [("north", "south"), ("south", "north")]


def test_column_mapped_to_two_fields_is_refused_with_both(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match='"to" to both from and to'):
        loaded(tmp_path, PAY + "9:00,north,south,1,EUR\n", 'columns = { from = "to", to = "to" }')


def test_payment_that_rounds_to_zero_is_left_out(tmp_path: Path) -> None:
    content = PAY + "9:00,north,south,0.0001,EUR\n9:00,north,south,1.5,JPY\n"
    rows = rows_of(loaded(tmp_path, content, 'rounding = "half-even"'))
    assert [(it.reference, it.amount) for it in rows] == [("line 3", "2 JPY")]


def test_settlement_delay_is_measured_from_the_time_in_the_log_row(tmp_path: Path) -> None:
    content = "ref,time,from,to,amount,currency,isin,nominal,value date\n"
    content += "waits,9:00,north,south,1500000,EUR,,,\nfunds,12:00,east,north,600000,EUR,,,\n"
    content += "never,13:00,east,south,9000000,JPY,,,\n"
    content = content.replace("ref,", "date,ref,").replace("\n", "\n2026-03-27,", 3)
    content += f"2026-03-27,later,14:00,north,south,99,EUR,{BOND},100,2026-03-30\n"
    (tmp_path / "log.csv").write_text(content)
    (tmp_path / "s.toml").write_text(f'{SCENARIO}rows = "log.csv"\nqueue = true\n{DAYS}')
    run = chainsim.run(tmp_path / "s.toml")
    minutes = dict(zip(run.log["reference"], run.log["delay_minutes"], strict=True))
    assert 180 < minutes["waits"] < 190  # an hour takes a second, so a block takes minutes
    assert 0 < minutes["funds"] < 10
    assert 0 < minutes["later"] < 30
    assert minutes["never"] is None
    delays = run.summary.settlement.log
    assert delays
    head, unsettled, longest = delay_lines(delays, 1)
    assert head.startswith("3 of 4 rows settled")
    assert unsettled.startswith("never at 13:00:00")
    assert longest.startswith("waits at 09:00:00, north/cash to south/cash: delayed 3 h")


@pytest.mark.parametrize(
    "rows",
    [
        "2030-01-07 10:00,north,soutth,5",
        "10:00,nrth,soutth,5",
        "10:00,north,soutth,5\n11:00,north,south,five",
    ],
)
def test_another_error_does_not_hide_a_misspelt_party(tmp_path: Path, rows: str) -> None:
    with pytest.raises(ScenarioErrors, match='did you mean "south"'):
        loaded(tmp_path, f"Time,From,To,Amount\n{rows}\n")
