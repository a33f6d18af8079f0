"""Under schema 6, a data file is read rightly, or refused with the option that settles it."""

import io
import tomllib

import pytest
import xlsxwriter

from scenarios.files.advice import format_assignments
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.support.rng import Stream
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.values.money import parse_amount

SCENARIO = """
name = "doubts"
duration = "240h"
validators = 4
calendar = { start = 2027-07-05, day = "24h" }
[genesis]
include = "none"
"""
BANKS = """parties = [
  { id = "cb", role = "central-bank", balance = ["1.00 EUR"] },
  { id = "ash", role = "bank", name = "Ash Bank", balance = ["1.00 EUR"] },
  { id = "elm", role = "bank", name = "North Bank", balance = ["1.00 EUR"] },
]
"""
FIELDS = {
    "log": BANKS + '[[workload]]\nkind = "log"\nrows = ',
    "register": BANKS + "balances = ",
    "list": "parties = ",
    "holidays": BANKS + "calendar = ",
}
NEW = {"defaults": {"role": "bank"}}


@pytest.fixture
def load(tmp_path):
    """Loads a scenario with one file. ``kind`` may end in further currencies: "log USD CAD"."""

    def loaded(kind, content, options="", schema=6):
        kind, *codes = kind.split()
        data = content if isinstance(content, bytes) else content.replace("|", "\n").encode()
        (tmp_path / "t.csv").write_bytes(data)
        file = {"file": "t.csv", **(NEW if kind in ("register", "list") else {})}
        file |= tomllib.loads(f"file = {{ {options} }}")["file"]
        currencies = f"currencies = {to_inline_toml(['EUR', *codes])}\n"
        text = f"schema = {schema}{SCENARIO}{currencies}{FIELDS[kind]}{to_inline_toml(file)}"
        return load_text(text, folder=tmp_path)

    return loaded


def total(scenario):
    """The file's amounts in major units, added up by currency."""
    rows = scenario.genesis.balances or scenario.workload[0].rows
    totals = {}
    for amount in (parse_amount(row.amount) for row in rows):
        totals[amount.asset] = totals.get(amount.asset, 0) + amount.minor // 100
    return ", ".join(f"{value} {code}" for code, value in totals.items())


def sent(scenario):
    row = scenario.workload[0].rows[0]
    return f"{row.from_} {row.date} {row.time}"


def parties(scenario):
    return len(scenario.genesis.parties)


def closed(scenario):
    return len(scenario.genesis.calendar)


def workbook(*, hidden_row=None, has_cover=False):
    data = io.BytesIO()
    with xlsxwriter.Workbook(data) as book:
        if has_cover:
            book.add_worksheet("Cover").write(0, 0, "Register")
        sheet = book.add_worksheet("Data")
        for line, row in enumerate([["Holder", "Amount"], ["Oak", 5], ["Yew", 7]]):
            sheet.write_row(line, 0, row)
        if has_cover:
            sheet.hide()
        if hidden_row:
            sheet.set_row(hidden_row - 1, options={"hidden": True})
    return data.getvalue()


LOG, HELD = "Time,From,To,Amount|", "Holder,Amount|"
PAYMENT = "09:00,ash,elm,"
BERLIN = 'timezone = "Europe/Berlin", '
LOTS = "Oak,11|Yew,13|Fir,17|Box,19|Bay,23|"
DAY = "".join(f"09:0{n},ash,elm,{n}|" for n in range(1, 7))
# The kind of file, its content and options, what to look at, and the result of each answer. The
# first answer is the one that the refusal prints.
DOUBTS = [
    ("log", f"Ref,{LOG}P1,{PAYMENT}1|P2,{PAYMENT}2|P2,{PAYMENT}2", "", total,
     {"skip = [4]": "3 EUR", 'lines.4 = "record"': "5 EUR"}),
    ("log", f"Ref,{LOG}" + "".join(f"P{n},{PAYMENT}1|" * 2 for n in range(150)), "", total,
     {'lines = { 3-301 = "record" }': "300 EUR"}),
    ("log", LOG + DAY * 2, "", total,
     {"skip = [8, 9, 10, 11, 12, 13]": "21 EUR", 'lines.8-13 = "record"': "42 EUR"}),
    ("log", f"Scale 1:1000|{LOG}{PAYMENT}5", "", total,
     {'units = { amount = "ones" }': "5 EUR", 'units.amount = "thousand"': "5000 EUR"}),
    ("log", f"Kiasi kwa mamilioni|{LOG}{PAYMENT}5", "", total,
     {'units = { amount = "ones" }': "5 EUR", 'units.amount = "million"': "5000000 EUR"}),
    ("log USD CAD", f"{LOG}{PAYMENT}$5", "", total,
     {'units = { amount = "CAD" }': "5 CAD", 'units.amount = "USD"': "5 USD"}),
    ("log USD CAD", f"Currency,{LOG}$,{PAYMENT}5", "", total,
     {'names = { "$" = "CAD" }': "5 CAD", 'names."$" = "USD"': "5 USD"}),
    ("log USD MXN", f"Time,From,To,Amount (MXN)|{PAYMENT}3|{PAYMENT}$5", "", total,
     {'names = { "$" = "USD" }': "3 MXN, 5 USD", 'names."$" = "MXN"': "8 MXN"}),
    ("log SEK", f"Belopp i kronor|{LOG}{PAYMENT}5", "", total,
     {'units = { amount = "SEK" }': "5 SEK", 'units.amount = "EUR"': "5 EUR"}),
    ("log GTQ", f"Time,From,To,Amount Q|{PAYMENT}5", 'columns.amount = "Amount Q", ', total,
     {'units = { amount = "GTQ" }': "5 GTQ", 'units.amount = "EUR"': "5 EUR"}),
    ("log MMK", f"{LOG}{PAYMENT}3|{PAYMENT}5 K", 'units.amount = "MMK", ', total,
     {'names = { K = "MMK" }': "8 MMK", 'names.K = "thousand"': "5003 MMK"}),
    ("log IDR", f"{LOG}{PAYMENT}Rp 5 M", "", total,
     {'units = { amount = "IDR billion" }': "5000000000 IDR",
      'units.amount = "million"': "5000000 IDR"}),
    ("log", f"Date,{LOG}Mon 2027-07-06,{PAYMENT}5", "", sent,
     {'lines = { 2 = "record" }': "ash 2027-07-06 09:00:00"}),
    ("log", f"Date,{LOG}2,{PAYMENT}5", "", sent,
     {'lines = { 2 = "record" }': "ash 2027-07-06 09:00:00"}),
    ("log", f"{LOG}2027-07-05 09:00 CET,ash,elm,5", BERLIN, sent,
     {'time_format = "%Y-%m-%d %H:%M CET"': "ash 2027-07-05 09:00:00",
      'lines.2 = "record"': "ash 2027-07-05 10:00:00"}),
    ("log", "Time (London),From,To,Amount|2027-07-05 09:00,ash,elm,5",
     f"{BERLIN}columns.time = 1, ", sent,
     {'defaults = { zone = "Europe/London" }': "ash 2027-07-05 10:00:00",
      'defaults.zone = "Europe/Berlin"': "ash 2027-07-05 09:00:00"}),
    ("log", "Time,Source,To,Amount|09:00,elm,cb,5", 'defaults.from = "ash", ', sent,
     {'meanings = { Source = "ignore" }': "ash None 09:00:00",
      'meanings.Source = "from"': "elm None 09:00:00"}),
    ("register", f"{HELD}Oak,100|Yew,200|Banks,300|Fir,55|Box,100|Funds,155", "", total,
     {'lines = { 4 = "total", 7 = "total" }': "455 EUR",
      'lines = { 4 = "record", 7 = "record" }': "910 EUR"}),
    ("register", f"{HELD}Oak,100|Yew,100|Banks,200|Fir,50|Box,50|Funds,100", "", total,
     {'lines = { 4 = "total", 7 = "total" }': "300 EUR"}),
    ("register", f"{HELD}Oak,100|Yew,100|Zwischensumme,200|Fir,55", "", total,
     {'lines = { 4 = "total" }, skip = [5]': "200 EUR", 'lines.4 = "record"': "455 EUR",
      'lines = { 4 = "total", 5 = "record" }': "255 EUR"}),
    ("register", f"{HELD}Oak,5|Yew,7|Razem,19", 'lines.4 = "total", ', total,
     {"skip = [4]": "12 EUR"}),
    ("register", f"{HELD}Oak,50|Of which banks,7|Yew,9", "", total,
     {"skip = [3]": "59 EUR", 'lines.3 = "record"': "66 EUR"}),
    ("register", f"{HELD}Banks,50| Oak,7| Yew,43|Fir,9", "", total, {"skip = [3, 4]": "59 EUR"}),
    ("register", HELD + LOTS * 2, "", total,
     {"skip = [7, 8, 9, 10, 11]": "83 EUR", 'lines.7-11 = "record"': "166 EUR"}),
    ("register", workbook(hidden_row=3), "", total,
     {"skip = [3]": "5 EUR", 'lines.3 = "record"': "12 EUR"}),
    ("register", workbook(has_cover=True), "", total, {'sheet = "Data"': "12 EUR"}),
    ("register", f"{HELD}Ash Bank Ltd,5", "", parties,
     {'names = { "Ash Bank Ltd" = "ash" }': 3, 'names."Ash Bank Ltd" = "Ash Bank Ltd"': 4}),
    ("register", f"{HELD}North Bnak,5", "", parties,
     {'names = { "North Bnak" = "elm" }': 3, 'names."North Bnak" = "North Bnak"': 4}),
    ("register", f"Custodian,{HELD}Nort Bank,Ann,5", 'defaults.role = "investor", ', parties,
     {'names = { "Nort Bank" = "elm" }': 4, 'names."Nort Bank" = "Nort Bank"': 5}),
    ("register", f"Custodian,{HELD}Oak Trust,Ann,5|Oak Trsut,Bob,7", "", parties,
     {'names = { "Oak Trsut" = "oak-trust" }': 6, 'names."Oak Trsut" = "Oak Trsut"': 7}),
    ("register", f"{HELD}Ann Lee,|Bob Roy,5", "", total, {"skip = [2]": "5 EUR"}),
    ("register", "Holder,Amount,Notes|Ann,25,000.00", "", total,
     {'lines = { 2 = "record" }': "25 EUR"}),
    ("log", f"Time,From,To,Amount,Ref|{PAYMENT}1,250.50|{PAYMENT}7,rent", "", total,
     {'lines = { 2 = "record" }': "8 EUR"}),
    ("list", "Bank,Balance|Oak,5|Yew,", "", parties, {"skip = [3]": 1, 'lines.3 = "record"': 2}),
    ("holidays", "From,To|2027-12-24,2027-12-25", "", closed,
     {'ends = "exclusive"': 1, 'ends = "inclusive"': 2}),
    ("holidays", "Date,Holiday|2027-08-02,No|2027-08-03,No|2027-08-04,Yes", "", closed,
     {'ignore = ["Holiday"]': 3, 'where.Holiday = "Yes"': 1}),
]  # fmt: skip


# Old version: under schema 5, a doubtful file must still load.
@pytest.mark.parametrize(
    ("kind", "content", "options", "result", "answers"), DOUBTS, ids=range(len(DOUBTS))
)
def test_doubtful_file_is_refused_until_an_option_settles_it(
    load, kind, content, options, result, answers
):
    given = options.removesuffix(", ")
    with pytest.raises(ScenarioErrors) as refusal:
        load(kind, content, given)
    printed = tomllib.loads(f"answer = {{ {next(iter(answers))} }}")["answer"]
    for name, value in printed.items():
        assert format_assignments({name: value}) in str(refusal.value)
    for answer, expected in answers.items():
        scenario = load(kind, content, options + answer)
        assert (result(scenario), scenario.warnings) == (expected, None), answer

    older = load(kind, content, given, schema=5)
    assert older.warnings
    # A run's copy of the scenario has the file's values, and so needs no answer.
    assert result(load_text(resolved_toml(older), stored=True)) == result(older)


SOUND = [
    ("log", LOG + f"{PAYMENT}1|{PAYMENT}6|" * 2, 14),
    ("log", f"{LOG}{PAYMENT}5|Total,,,5|{PAYMENT}3|09:01,  ash,elm,1", 9),
    ("log", f"Ref,{LOG}" + f"NONREF,{PAYMENT}1|" * 2, 2),
    ("log", f"Memo,{LOG}rent,{PAYMENT}1|fee,{PAYMENT}2|fee,{PAYMENT}2", 5),
    ("log", f"Payments of Millennium Bank, Milan|{LOG}{PAYMENT}5|Printed by the back office", 5),
    ("register", f"{HELD}Oak,100|Yew,100|Fir,200", 400),
    ("register", f"{HELD}Oak,100|Yew,100|Fir,200|Box,100|Bay,100|Fig,200|Ivy,50", 850),
    ("register", f"{HELD}Oak,100|Yew,200|Fir,300|Bay,50|Box,300", 950),
    ("register", f"{HELD}Oak,420| Yew ,50|Fir,3", 473),
    ("register", f"{HELD}Oak,420|de Volksbank,50", 470),
    (
        "list",
        "Bank,Country,Balance|Oak,NO,500|Yew,IT,300|Fir,CH,800|Box,NO,70",
        1670,
    ),
    ("log", f"Time,From,To,Amount,Ref|{PAYMENT}1,250|{PAYMENT}7,101|{PAYMENT}2,", 10),
    ("log", f"Time,From,To,Amount,Notes|{PAYMENT}1.00,250|{PAYMENT}7,2027|{PAYMENT}2,rent", 10),
    ("log", f'Time,From,To,Amount,Notes|{PAYMENT}"1,250.00",100|{PAYMENT}7,100 shares', 1257),
    ("log", f'Time,From,To,Amount,Notes|{PAYMENT}"500",103|{PAYMENT}7, "202"', 507),
    (
        "log",
        f'Time,From,To,Notes,Amount,Ref|"09:00",ash,elm,"a,|""b""","5","103"|{PAYMENT},7,rent',
        12,
    ),
    ("log", f"Ref,{LOG}P1,{PAYMENT}1|P1,{PAYMENT}2", 3),
    ("register", f"{HELD}In EUR,|Oak,420|Yew,50", 470),
    ("register", f"{HELD}Anna Meier,5|Anna Meyer,7|Anne Meier,11", 23),
    ("register", f"Custodian,{HELD}Bank A,Holder 12,5|Bank B,Holder 13,7", 12),
    ("register", f"Custodian,{HELD}BankA,Ann,5|BankB,Bob,7|OAKBDEFF,Cy,1|OAKCDEFF,Di,1", 14),
    ("list", "Bank,Balance|Bank of Iran,5|Bank of Iraq,7", 12),
    ("list", "Bank,Balance|Oak,5|Yew,7|End of report,", 12),
]


@pytest.mark.parametrize(("kind", "content", "euros"), SOUND, ids=range(len(SOUND)))
def test_sound_file_loads_without_a_warning(load, kind, content, euros):
    scenario = load(kind, content)
    assert (total(scenario), scenario.warnings) == (f"{euros} EUR", None)


def test_quoted_name_does_not_hide_a_split_amount(load):
    with pytest.raises(ScenarioErrors, match=r"25,000\.00 is read as two cells"):
        load("register", 'Holder,Amount,Notes|"Lee, Ann",25,000.00')


def test_similar_custodians_get_a_single_question(load):
    with pytest.raises(ScenarioErrors) as refusal:
        load("register", f"Custodian,{HELD}IDFC Bank,Ann,5|HDFC Bank,Bob,7")
    assert str(refusal.value).count("resembles another") == 1
    assert 'names = { "HDFC Bank" = "?" }' in str(refusal.value)


def test_column_of_branch_codes_does_not_continue_the_amounts(load):
    rows = "Holder,Amount,Branch|Oak,500,101|Yew,70,250"
    assert total(load("register", rows, 'ignore = ["Branch"]')) == "570 EUR"


def test_log_of_deliveries_needs_no_column_of_amounts():
    bond = "PIB-5Y-05MAR2024"
    text = f"Time,Sender,Receiver,Asset,Quantity\n11:00,bank-a,bank-b,{bond},100000"
    source = 'schema = 6\nname = "free"\nduration = "24h"\nvalidators = 4\n'
    source += 'genesis.include = "market"\n[[workload]]\nkind = "log"\n'
    scenario = load_text(f"{source}rows = {to_inline_toml({'file': 't.csv', 'text': text})}")
    (row,) = scenario.workload[0].rows
    assert (row.amount, parse_amount(row.quantity).minor) == (None, 10_000_000)


def test_registers_of_round_lots_load(load):
    draw = Stream(1, "lots")
    for _ in range(30):
        lots = [draw.pick([1000, 2000, 3000, 5000]) for _ in range(40)]
        rows = "|".join(f"Saver {number},{lot}" for number, lot in enumerate(lots))
        assert total(load("register", HELD + rows)) == f"{sum(lots)} EUR"


def test_calendar_with_two_holidays_has_no_column_of_yes_and_no(load):
    rows = "Date,Holiday|2027-08-02,Eid|2027-08-03,Eid|2027-09-01,Ashura"
    assert closed(load("holidays", rows)) == 3


def test_event_whose_rule_is_disputed_is_refused_with_the_edits_that_settle_it(load):
    rule = "RRULE:FREQ=YEARLY;COUNT=2;BYMONTHDAY=2"
    text = "BEGIN:VCALENDAR|BEGIN:VEVENT|DTSTART;VALUE=DATE:20270802|{}|END:VEVENT|END:VCALENDAR"
    with pytest.raises(ScenarioErrors, match=f"{rule};BYMONTH=8 "):
        load("holidays", text.format(rule))
    days = load("holidays", text.format(f"{rule};BYMONTH=8")).genesis.calendar
    assert list(map(str, days)) == ["2027-08-02", "2028-08-02"]


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (f"{LOG}09:01,ash,elm,1|{DAY}", "22 EUR"),
        (
            "Date,"
            + LOG
            + "".join(f"2027-07-0{day},{row}|" for day in (5, 6) for row in DAY.split("|")[:-1]),
            "42 EUR",
        ),
    ],
    ids=["two equal payments", "the same payments on two days"],
)
def test_equal_payments_that_are_no_copied_run_are_all_sent(load, content, expected):
    assert total(load("log", content)) == expected


@pytest.mark.parametrize(
    "content",
    [
        "Time;From;To;Amount|09:00;ash;elm;3,000 crore",
        "Time;From;To;Amount (crore)|09:00;ash;elm;3,000",
    ],
)
def test_comma_beside_crore_separates_thousands(load, content):
    assert total(load("log", content)) == "30000000000 EUR"


HOLIDAYS = "Date,Holiday|2027-11-25,Harvest Day|2027-11-26,"


@pytest.mark.parametrize(
    "label",
    [
        "Eve (market closes at 1:00 p.m.)",
        "Eve (1pm ET close)",
        "Eve (closed from 12:30)",
        "Eve (until noon)",
        "Shortened trading day",
        "Eve - morning session only",
        "Heiligabend (halber Handelstag)",
    ],
)
def test_short_trading_day_is_not_taken_for_a_holiday(load, label):
    with pytest.raises(ScenarioErrors, match=r"skip = \[3\]"):
        load("holidays", HOLIDAYS + label)


@pytest.mark.parametrize(
    "label", ["Half-yearly closing of accounts", "Yearly closure", "Half year closing", "1 May"]
)
def test_closing_of_the_books_is_a_holiday(load, label):
    assert closed(load("holidays", HOLIDAYS + label)) == 2


@pytest.mark.parametrize("link", ["https://example.org/%d.pdf", "www.example.org/%d"])
def test_column_of_links_in_a_list_of_participants_needs_no_meaning(load, link):
    rows = "".join(f"|Bank {n},{link % (n % 3)}" for n in range(8))
    assert parties(load("list", f"Name,Licence{rows}")) == 8
