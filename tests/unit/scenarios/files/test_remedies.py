"""In every kind of data file, an error or a warning has a remedy that works."""

import re
from datetime import date, timedelta
from pathlib import Path

import pytest

from scenarios.files import kinds, remedies
from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.files.options import FileTable
from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.files.answers import advised, followed
from tests.unit.scenarios.files.samples import HEADER, HOLDERS, NEW, PAY, STEPS, register
from tests.unit.scenarios.registers import holdings, imported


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
    shown = remedies.explain_file_error(error, FileTable(file="t.csv"))
    assert re.fullmatch(advice, shown.removeprefix(f"t.csv{error}"))


GOOD = {
    "balances": ("account,amount", "bank-a/cash,{n}"),
    "calendar": ("date,name", "2021-04-0{n},Feast"),
    "bids": ("amount (PKR million),price", "{n}00,98"),
    "log": ("time,from,to,amount", "09:00:0{n},bank-a,bank-b,{n}"),
    "latency": ("from,to,rtt ms", "city-{n},city-9,{n}"),
}


@pytest.mark.slow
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


@pytest.mark.slow
def test_one_suggested_option_skips_many_bad_rows_and_excludes_them_from_the_total(
    tmp_path: Path,
) -> None:
    text = "account,amount\nbank-a/cash,5\n" + ",7\nbank-b/cash,1-2\n" * 20
    scenario, summary, steps = followed(tmp_path, "balances", text)
    assert (holdings(scenario), steps) == ({("bank-a/cash", "PKR"): 500}, 1)
    assert "1 row; total 5.00 PKR" in summary
    assert "rows skipped as unreadable: 40" in summary


def test_ambiguous_dates_are_never_skipped(tmp_path: Path) -> None:
    text = "date\n4/4/2021\n5/4/2021\n"
    _, summary, steps = followed(tmp_path, "calendar", text, ', unreadable = "skip"')
    assert steps == 1
    assert "closed days: 2, from 2021-04-04 to 2021-04-05" in summary


def days(count, row="{}\n"):
    dates = (date(2021, 6, 7) + timedelta(n) for n in range(count))
    return "".join(row.format(it) for it in dates if it.weekday() < 5)


EVENTS = days(12, "BEGIN:VEVENT\nDTSTART:{:%Y%m%d}\nSUMMARY:Werktag\nEND:VEVENT\n")
DOUBTS = [
    ("calendar", "Date,Holiday\n2021-06-01,Nein\n2021-06-02,Ja\n2021-06-03,Nein", "", 2),
    ("calendar", [["Date", "Note"], ["2021-06-01"], ["2021-06-02", "休"], ["2021-06-03"]], "", 2),
    ("calendar", days(12), "", 1),
    ("calendar", "From,To\n2021-05-03,\n2021-06-01,2021-06-20", "", 3),
    ("calendar", f"BEGIN:VCALENDAR\n{EVENTS}END:VCALENDAR", "", 2),
    ("balances", "Dalam jutaan Rupiah\n" + HOLDERS, NEW, 1),
    ("balances", [HEADER, ["Benki", 5], ["Kiasi kwa mamilioni"]], NEW, 3),
    ("balances", HOLDERS + "Total,730\nKasy,15\nSkarb,26\nRazem,41", NEW, 7),
    ("bids", "Tuhansina euroina\nAmount,Price\n500000000,99", "", 1),
    ("bids", "Dealer,Amount,Price\nbank-a,500000000,99\n  Kunden,100000000,99", "", 3),
    ("log", "Em milhares\n" + PAY, "", 1),
    ("steps", "Belopp i tusental\n" + STEPS.format("bank-a"), "", 1),
    ("latency", "Dalam detik\nfrom,to,rtt\nIslamabad,Lahore,2", "", 1),
]


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize(("kind", "content", "option", "line"), DOUBTS, ids=range(len(DOUBTS)))
def test_doubt_names_its_line_and_an_option_that_settles_it(load, kind, content, option, line):
    remedy = advised(load(kind, content, option), line)
    assert not load(kind, content, option, remedy).warnings


PLAIN = [
    ("balances", register("A,5 B,5 C,5 D,5 E,5"), NEW),
    ("balances", register("A,9 B,1 C,2 D,3 E,8"), NEW),
    ("balances", register("A,1 B,2 C,3 D:E,2 Total,8"), NEW),
    ("balances", register("A,1 B,2 C,4 Razem,7"), f'{NEW}, skip = [2], lines.5 = "total"'),
    ("balances", register("A,1 B,3 Average,2"), f'{NEW}, lines.4 = "total"'),
    ("balances", register("Fund:A,9 Fund:B,2"), NEW),
    ("balances", HOLDERS + "de Volksbank,500", NEW),
    ("balances", "Holder,Amount\nMüller,5", NEW),
    ("calendar", "Date,Name\n2021-06-01,A\n2021-06-02,B", ""),
    ("calendar", "Date,Year\n2021-06-01,2021\n2021-06-02,2021\n2022-06-01,2022", ""),
    ("calendar", "Date,Holiday\n2021-05-03,Yes\n" + days(20, "{},No\n"), 'where.Holiday = "yes"'),
    ("calendar", days(11), ""),
    ("balances", "Holder,Amount\nTotal,730\n  Banken,420\n  Fonds,310", NEW),
    ("balances", HOLDERS + "Subtotal,730\nKassen,5\nStaat,6\nTotal,741", NEW),
    ("balances", HOLDERS + "  Inland,300\n  Ausland,10", f"{NEW}, skip = [3]"),
    ("balances", "Holder,Amount\nBanken,4\nFonds,4\nKassen,7", f"{NEW}, skip = [3]"),
    ("balances", "Holder,Amount\nBanken,420\nFonds,  3", NEW),
    ("balances", "Register\nin millions\n" + HOLDERS, NEW),
]


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "content", "option"), PLAIN, ids=range(len(PLAIN)))
def test_ordinary_file_has_no_warning(load, kind, content, option):
    assert not load(kind, content, option).warnings


def test_running_out_of_memory_names_the_file(tmp_path, monkeypatch):
    def exhausted(*_):
        raise MemoryError

    monkeypatch.setitem(kinds.KINDS, "balances", exhausted)
    with pytest.raises(ScenarioErrors, match=r"t\.csv: out of memory"):
        imported(tmp_path, "balances", "Holder,Amount\nbank-a,1")
