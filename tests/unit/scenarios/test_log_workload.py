"""The ``log`` workload: placing rows in time, and the outcome of each row."""

import csv
import io
import re
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.explore.shrink.passes import drop_workload
from chainsim.report.wording.summary.log_delays import delay_lines
from chainsim.results.history import final_state
from chainsim.results.tables.log_table import log_lines
from chainsim.runs.build import build
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from tests.unit.scenarios.payment_logs import BANKS, BOND, PAY, SCENARIO, loaded, rows_of

pytestmark = pytest.mark.slow

DAYS = '[[workload]]\nkind = "days"\nstart = "0s"\n'


def replayed(scenario: Scenario) -> tuple[dict[str, Any], Any]:
    """The lines of the results by reference, and a function that gives final balances."""
    simulation = build(scenario)
    result = simulation.run()
    assert result.ok
    lines = {
        line.reference: line
        for line in log_lines(simulation.scenario, result.measures.tables, result.chain)
    }
    return lines, final_state.agreed_balance_lookup(result.end, result.chain, {})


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
    # Old version: schema 6 opens the business days itself, so only earlier ones need the remedy.
    without_days = SCENARIO + 'rows = { file = "log.csv", units.price = "clean" }'
    with pytest.raises(ScenarioErrors, match='add a workload of kind = "days"'):
        load_text(without_days, overrides=["schema=5"], folder=tmp_path)
    lines, balance = replayed(loaded(tmp_path, content, 'units = { price = "clean" }', DAYS))
    assert lines["T1"].amount == 9_912_346 + 88_000, "88 days at 0.01 per 100"
    assert balance("north/bonds", "BUND", "free") == 110_000_000
    assert 24_000_000 < lines["T1"].settled_us < 25_000_000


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
    _, _, only = delay_lines(replace(delays, days=2, delayed=1), 5)
    assert only.startswith("waits at 2026-03-27 09:00:00")
