"""Every refusal of a data file has a remedy, and following it gives the right values."""

from __future__ import annotations

import re
from decimal import Decimal
from pathlib import Path

import pytest

from scenarios.files import remedies
from scenarios.files.options import FileTable
from scenarios.files.sheets import FileError, Remedy
from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load_text
from scenarios.schema import MatrixLatency, Scenario
from tests.unit.scenarios.registers import AUCTION, BOND, MARKET, bid_book, holdings, remedy

LOG = '[[workload]]\nkind = "log"\n'
CITIES = 'name = "t"\nduration = "10s"\nvalidators = 4\ncities = ["city-1", "city-2"]\n'
FIELDS = {
    "balances": ("genesis.balances", MARKET),
    "calendar": ("genesis.calendar", MARKET),
    "bids": ("workload[1].bids", MARKET + AUCTION),
    "log": ("workload[1].rows", MARKET + LOG),
    "latency": ("network.latency", CITIES),
}


def followed(
    folder: Path, kind: str, text: str, options: str = "", **meanings: str
) -> tuple[Scenario, str, int]:
    """The scenario, the file's summary, and the number of remedies that were followed."""
    (folder / "t.csv").write_text(text, encoding="utf-8")
    (path, source), mapping = FIELDS[kind], f'{{ file = "t.csv"{options} }}'
    for step in range(7):
        read: list[FileSummary | str] = []
        try:
            made = load_text(source, "t", [f"{path}={mapping}"], folder=folder, report=read.append)
        except ScenarioErrors as refusal:
            mapping = remedy(refusal, mapping, **meanings) or pytest.fail(str(refusal))
        else:
            return made, str(read[0]), step
    pytest.fail(f"the remedies go in a circle: {mapping}")


@pytest.mark.parametrize("message", ["no such file", "is wrong; correct it"])
@pytest.mark.parametrize(
    ("kind", "line", "advice"),
    [
        (Remedy.STATED, 7, ""),
        (Remedy.OPTION, 7, "; correct or remove that option"),
        (Remedy.SIZE, 0, "; keep only .* head -n 20000 t.csv > part.csv .*"),
        (Remedy.GENERAL, 0, "; correct the file or its options, or use another file"),
        (
            Remedy.GENERAL,
            7,
            r"; correct the row or, to leave it out, add skip = \[7\] beside the file",
        ),
    ],
)
def test_advice_depends_on_the_remedy_of_an_error_and_not_on_its_wording(
    message: str, kind: Remedy, line: int, advice: str
) -> None:
    error = FileError(message, line, remedy=kind)
    shown = remedies.explained(error, FileTable(file="t.csv"))
    assert re.fullmatch(advice, shown.removeprefix(f"t.csv{error}"))


GOOD = {
    "balances": ("account,amount", "bank-a/cash,{n}"),
    "calendar": ("date,name", "2021-04-0{n},Feast"),
    "bids": ("amount (PKR million),price", "{n}00,98"),
    "log": ("time,from,to,amount", "09:00:0{n},bank-a,bank-b,{n}"),
    "latency": ("from,to,rtt ms", "city-{n},city-9,{n}"),
}


@pytest.mark.parametrize("bad", ["", "null", "-5", "#REF!", "0"])
@pytest.mark.parametrize("kind", GOOD)
def test_any_bad_cell_is_either_read_or_refused_with_a_suggestion_that_works(
    tmp_path: Path, kind: str, bad: str
) -> None:
    header, row = GOOD[kind]
    rows = [header, *(row.format(n=n) for n in (1, 2, 3))]
    rows += ["city-1,city-2,5"] if kind == "latency" else []
    for index in range(header.count(",") + 1):
        cells = row.format(n=4).split(",")
        cells[index] = bad
        is_signed = (kind, bad, header.split(",")[index].lower()) == ("log", "-5", "amount")
        options = ', negative = "ignore"' if is_signed else ""
        summary = followed(tmp_path, kind, "\n".join([*rows, ",".join(cells)]), options)[1]
        assert re.search(r": [345] rows", summary)


def test_one_suggested_option_skips_many_bad_rows_and_excludes_them_from_the_total(
    tmp_path: Path,
) -> None:
    text = "account,amount\nbank-a/cash,5\n" + ",7\nbank-b/cash,null\n" * 20
    scenario, summary, steps = followed(tmp_path, "balances", text)
    assert (holdings(scenario), steps) == ({("bank-a/cash", "PKR"): 500}, 1)
    assert "1 row; total 5.00 PKR" in summary
    assert "rows skipped as unreadable: 40" in summary


def test_ambiguous_dates_are_never_skipped(tmp_path: Path) -> None:
    text = "date\n4/4/2021\n5/4/2021\n"
    _, summary, steps = followed(tmp_path, "calendar", text, ', unreadable = "skip"')
    assert steps == 1
    assert "closed days: 2, from 2021-04-04 to 2021-04-05" in summary


def test_headerless_token_register_keeps_its_first_row(tmp_path: Path) -> None:
    text = f"1,0xaa,{7 * 10**20}\n2,0xbb,{25 * 10**17}\n"
    meanings = {"column 2": "account", "column 3": "amount"}
    scenario, _, steps = followed(
        tmp_path, "balances", text, ', defaults.asset = "PKR"', **meanings
    )
    assert (sorted(holdings(scenario).values()), steps) == ([250, 70000], 1)


@pytest.mark.parametrize(
    "text", ["1,8\n8,2\n", "from,to,ms\ncity-1,city-2,7\ncity-1,city-2,90\ncity-1,city-2,8\n"]
)
def test_latency_is_read_from_an_unlabelled_matrix_and_from_repeated_samples(
    tmp_path: Path, text: str
) -> None:
    latency = followed(tmp_path, "latency", text)[0].network.latency
    assert isinstance(latency, MatrixLatency)
    assert {it.ms for it in latency.pairs if it.from_ != it.to} == {Decimal(8)}


@pytest.mark.parametrize("label", ["NAT", "AUS", "Common"])
def test_region_keeps_the_holidays_of_the_whole_country(tmp_path: Path, label: str) -> None:
    text = f"Date,State\n20210101,{label}\n20210308,NSW|VIC\n20210309,WA\n20210310,NSW\n"
    assert "closed days: 3," in followed(tmp_path, "calendar", text, ', where.State = "NSW"')[1]


def test_prices_per_thousand_are_recognised_despite_low_bids(tmp_path: Path) -> None:
    text = "amount (PKR million),price\n100,1020\n100,950\n100,400\n"
    prices = [price for _, price in bid_book(followed(tmp_path, "bids", text)[0])]
    assert prices == [1_020_000, 950_000, 400_000]


def test_log_rows_between_unknown_parties_are_still_read_as_trades(tmp_path: Path) -> None:
    rows = "".join(f"09:00:00,S{n},B{n},100000,99000\n" for n in range(30))
    text = f"time,seller,buyer,Share Quantity,amount\n{rows}"
    _, summary, steps = followed(tmp_path, "log", text, f', defaults.asset = "{BOND}"')
    assert steps == 1
    assert "trades: 30" in summary


def test_all_unknown_currencies_are_listed_at_once(tmp_path: Path) -> None:
    rows = "".join(f"09:00:00,bank-a,bank-b,1,{it}\n" for it in ("uatom", "uosmo", "PKR"))
    text = f"time,from,to,amount,currency\n{rows}"
    assert "1 row; total 1.00 PKR" in followed(tmp_path, "log", text)[1]
    with pytest.raises(ScenarioErrors, match='uatom = "ISO CODE", uosmo = "ISO CODE"'):
        load_text(MARKET + LOG + 'rows = "t.csv"', folder=tmp_path)
