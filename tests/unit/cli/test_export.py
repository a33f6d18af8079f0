"""``chainsim export``: a journal that bean-check accepts, tables, and reports that stay private."""

import csv
import gzip
import os
import re
import shutil
import sqlite3
import subprocess
import sys
import zipfile
from contextlib import closing
from datetime import date
from pathlib import Path
from xml.etree import ElementTree

import pytest
import python_calamine as calamine

from chainsim.chain.entries import ReceiptChain, read_chain
from chainsim.chain.export import workbook
from chainsim.chain.export.beancount import journal
from chainsim.chain.export.tables import TABLES
from chainsim.runs.folder_writing.recorded import run_recorded
from scenarios.loader import load_text
from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.slow

CASH = """
schema = 6
name = "cash-desk"
title = "Notes are paid in and out"
duration = "60s"
validators = 4
[consensus]
signatures = "fast"
[calendar]
start = 2021-03-03
day = "20s"
[genesis]
include = "market"
[[workload]]
kind = "days"
[[workload]]
kind = "dvp"
rate = "1/s"
stop = "20s"
series = "PIB-5Y-05MAR2024"
between = ["exchange-a", "exchange-b", "bank-a"]
[[workload]]
kind = "script"
steps = [
"""
STEP = (
    '{{ at = "{at}s", from = "sbp", tx = "{tx}", cosigners = {cosigners}, '
    'body = {{ account = "{account}", amount = "{amount}.00 PKR", physical = {physical} }} }},'
)


def step(at: int, account: str, amount: int, tx: str = "CASH_MINT", physical: str = "true") -> str:
    owner = account.split("/", maxsplit=1)[0]
    cosigners = f'["{owner}"]' if tx == "CASH_BURN" else "[]"
    fields = {"account": account, "amount": amount, "tx": tx, "physical": physical}
    return STEP.format(at=at, cosigners=cosigners, **fields)


SCENARIO = CASH + "\n".join(
    (
        step(2, "client-1/main", 2_000_000),
        step(3, "client-2/main", 1_999_999),
        step(4, "client-3/main", 900_000),
        step(5, "client-3/main", 1_200_000),
        step(6, "client-1/main", 9_000_000, physical="false"),
        step(7, "client-2/main", 3_000_000, tx="CASH_BURN"),
        step(24, "client-2/main", 1_999_999),
        "]",
    )
)
"""Cash movements: large ones, two below the reporting threshold, and a same-day pair above it."""


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of a run with trades and cash."""
    summary = run_recorded(load_text(SCENARIO), tmp_path_factory.mktemp("cash"), "milestones")
    assert summary.ok
    return Path(summary.run_dir)


@pytest.fixture
def run(original: Path, tmp_path: Path) -> Path:
    """A copy of the recorded run in the working folder."""
    return shutil.copytree(original, tmp_path / "runs" / original.name)


def bean_check(journal: Path) -> subprocess.CompletedProcess[str]:
    code = "import sys; from beancount.scripts.check import main; sys.exit(main())"
    command = [sys.executable, "-W", "ignore", "-c", code, "--no-cache", str(journal)]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


def test_bean_check_accepts_the_exported_journal_and_rejects_an_altered_amount(
    run: Path, chainsim: Chainsim
) -> None:
    done = chainsim("export", "@last", "--format", "beancount")
    journal = Path(done.stdout.strip())
    assert (done.returncode, journal) == (0, Path("runs") / run.name / "export/journal.beancount")
    checked = bean_check(journal)
    assert checked.returncode == 0, checked.stderr
    text = journal.read_text(encoding="utf-8")
    assert text.count(' "DVP_SETTLE"') == 19
    posted = "  Assets:Client-1:Main:Free  2000000.00 PKR"
    asserted = re.search(r"balance Assets:Bank-a:Cash:Free  [0-9.]+", text)
    assert asserted
    for line, words in ((posted, "does not balance"), (asserted[0], "Balance failed")):
        wrong = line.removesuffix(" PKR")
        wrong = wrong[:-1] + str((int(wrong[-1]) + 1) % 10)
        assert text.count(line) >= 1
        journal.write_text(text.replace(line.removesuffix(" PKR"), wrong, 1), "utf-8")
        checked = bean_check(journal)
        assert checked.returncode != 0, f"one paisa in {wrong}"
        assert words in checked.stderr


def test_journal_is_valid_for_unusual_account_and_asset_names(tmp_path: Path) -> None:
    """Beancount allows fewer characters, and includes sub-accounts in an account's balance."""
    parts = ("a", "A", "free", "Free", "reserved", "a.b", "a+b", "a_b-", "9")
    accounts = [*parts, *(f"{one}/{other}" for one in parts for other in parts), "a//b", "a" * 64]
    assets = [
        "PKR",
        "pkr",
        "true",
        "NULL",
        "9",
        "B" * 64,
        "B" * 64 + "C",
        *("b." * n for n in (1, 9)),
    ]
    keys = [(account, "PKR", "free") for account in accounts]
    keys += [("a", asset, part) for asset in assets for part in ("reserved", "frozen")]
    chain = ReceiptChain((), {key: number + 1 for number, key in enumerate(keys)})
    path = tmp_path / "journal.beancount"
    title = 'a "b" \\ \x1b[31m \u202e'
    path.write_text(journal(chain, title, date(2021, 3, 3), ["PKR"]), encoding="utf-8")
    checked = bean_check(path)
    assert checked.returncode == 0, checked.stderr
    opened = {line.split()[2] for line in path.read_text("utf-8").splitlines() if " open A" in line}
    assert len(opened) == len({(account, part) for account, _, part in keys})


def test_csv_export_writes_one_file_per_table(
    run: Path, chainsim: Chainsim, tmp_path: Path
) -> None:
    done = chainsim("export", run.name, "--format", "csv", "-o", "tables")
    assert done.returncode == 0
    names = [Path(line).name for line in done.stdout.splitlines()]
    assert names == [
        f"{table}.csv"
        for table in (
            "blocks",
            "transactions",
            "receipts",
            "postings",
            "balances",
            "votes",
            "obligations",
            "requests",
            "service",
            "settlements",
            "liquidity",
            "programme_history",
        )
    ]
    with (tmp_path / "tables" / "receipts.csv").open(encoding="utf-8", newline="") as file:
        receipts = list(csv.DictReader(file))
    assert sum(row["type"] == "CASH_MINT" for row in receipts) == 6


def test_workbook_text_never_becomes_a_formula_a_link_or_markup(tmp_path: Path) -> None:
    texts = ["{=1+1}", "=A1", "https://example.org", "<r><t>a</t></r>", "<r>&</r>", "_x0041_"]
    with closing(sqlite3.connect(tmp_path / "chain.sqlite")) as connection, connection:
        for name in TABLES:
            connection.execute(f"CREATE TABLE {name} (what TEXT)")
        connection.executemany("INSERT INTO blocks VALUES (?)", zip(texts))
    [path] = workbook.write_workbook(tmp_path / "chain.sqlite", tmp_path / "a.xlsx")
    with calamine.CalamineWorkbook.from_path(path) as book:
        assert [
            text for [text] in book.get_sheet_by_index(0, load_merged_cells=False).to_python()
        ] == ["what", *texts]
    with zipfile.ZipFile(path) as packed:
        assert not re.search(b"<f[ >]|<hyperlink", packed.read("xl/worksheets/sheet1.xml"))
        assert {part.compress_type for part in packed.infolist()} == {zipfile.ZIP_DEFLATED}


def test_a_workbook_keeps_text_and_numbers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    texts = ["=1+1", "3-4", "007", "TRUE", "Zürich 🏦", " a ", "<b>&", "x" * 40_000]
    with closing(sqlite3.connect(tmp_path / "chain.sqlite")) as connection, connection:
        for name in TABLES:
            connection.execute(f"CREATE TABLE {name} (what TEXT, amount INTEGER)")
        rows = [(text, 10 ** (2 * n + 2)) for n, text in enumerate(texts)]
        connection.executemany("INSERT INTO receipts VALUES (?, ?)", rows)
    monkeypatch.setattr(workbook, "MAX_ROWS", 6)
    [path] = workbook.write_workbook(tmp_path / "chain.sqlite", tmp_path / "a" / "b.xlsx")
    with calamine.CalamineWorkbook.from_path(path) as book:
        assert book.sheet_names == [*TABLES[:3], "receipts 2", *TABLES[3:], "units"]
        assert (
            "14.65 EUR"
            in dict(book.get_sheet_by_name("units", load_merged_cells=False).to_python())["money"]
        )
        one, two = (
            book.get_sheet_by_name(n, load_merged_cells=False).to_python()
            for n in ("receipts", "receipts 2")
        )
    assert one[0] == two[0] == ["what", "amount"]
    found = [*one[1:], *two[1:]]
    assert [row[0] for row in found] == [*texts[:-1], "x" * 32_764 + "..."]
    assert [row[1] for row in found] == [
        *(10 ** (2 * n + 2) for n in range(7)),
        "1" + "0" * 16,
    ]


def test_goaml_reports_are_filed_under_the_firm_that_keeps_the_account(
    run: Path, chainsim: Chainsim, tmp_path: Path
) -> None:
    done = chainsim("export", run.name, "--format", "goaml")
    assert done.returncode == 0, done.stderr
    private = tmp_path / "runs" / "private" / "fmu" / run.name
    written = sorted(path.relative_to(private).as_posix() for path in private.rglob("*.xml"))
    firms = [path.split("/")[0] for path in written]
    assert firms == ["bank-a", "exchange-a", "exchange-b"]
    kinds = {path.split("/")[0]: path.split("/")[1][:3] for path in written}
    assert kinds == {"bank-a": "STR", "exchange-a": "CTR", "exchange-b": "CTR"}
    for path in private.rglob("*.xml"):
        assert path.stat().st_mode & 0o777 == 0o600
    [structured] = (private / "bank-a").iterdir()
    root = ElementTree.parse(structured).getroot()
    assert root.findtext("rentity_branch") == "bank-a"
    amounts = [item.findtext("amount_local") for item in root.iter("transaction")]
    assert amounts == ["900000.00", "1200000.00"]
    [burned] = (private / "exchange-b").iterdir()
    assert "t_from_my_client" in burned.read_text(encoding="utf-8")


SEQUENCES = {
    "report": "rentity_id! rentity_branch submission_code! report_code! entity_reference! "
    "submission_date! currency_code_local! reporting_person reason action transaction! "
    "report_indicators!",
    "reporting_person": "first_name! last_name!",
    "report_indicators": "indicator!",
    "transaction": "transactionnumber! transaction_location! transaction_description! "
    "date_transaction! transmode_code! transmode_comment! amount_local! t_from_my_client t_from "
    "t_to_my_client t_to",
    "t_from_my_client": "from_funds_code! from_account! from_country!",
    "t_from": "from_funds_code! from_person from_entity from_country!",
    "t_to_my_client": "to_funds_code! to_account! to_country!",
    "t_to": "to_funds_code! to_person to_entity to_country!",
    "account": "institution_name! institution_code! non_bank_institution! branch! account! "
    "currency_code! account_name! client_number account_type! signatory! opened! balance! "
    "date_balance! status_code! beneficiary!",
    "signatory": "t_person! role!",
    "t_person": "gender! first_name! last_name! birthdate! id_number! nationality1! residence! "
    "phones! identification! tax_reg_number!",
    "identification": "type! number! issue_date! expiry_date! issue_country!",
    "person": "first_name! last_name!",
    "entity": "name!",
}
"""Element order in the used part of goAML schema 5.0; "!" marks mandatory elements."""


def test_goaml_reports_follow_the_schema(run: Path, chainsim: Chainsim, tmp_path: Path) -> None:
    assert chainsim("export", run.name, "--format", "goaml").returncode == 0
    reports = list((tmp_path / "runs" / "private" / "fmu" / run.name).rglob("*.xml"))
    assert len(reports) == 3
    for path in reports:
        root = ElementTree.parse(path).getroot()
        for element in root.iter():
            kind = re.sub("^(from|to)_(?=account|person|entity)", "", element.tag)
            if not len(element):
                assert element.text or element.tag == "phones", element.tag
                continue
            sequence = SEQUENCES[kind].split()
            names = [name.rstrip("!") for name in sequence]
            places = [names.index(child.tag) for child in element]
            assert places == sorted(places), (path, element.tag)
            found = {child.tag for child in element}
            assert {name[:-1] for name in sequence if name.endswith("!")} <= found
        assert int(root.findtext("rentity_id") or "") >= 1
        assert re.fullmatch(r"2021-03-0\dT00:00:00", root.findtext("submission_date") or "")
        for transaction in root.iter("transaction"):
            sides = [child.tag for child in transaction if child.tag.startswith("t_")]
            assert sides in (["t_from", "t_to_my_client"], ["t_from_my_client", "t_to"])


CODES = """
[firms]
bank-a = 4711
[codes]
cash_report = "DPMSR"
cash_indicators = ["ACTRC"]
suspicious_indicators = ["ACTRC", "AFFRD"]
"""


def test_goaml_settings_give_codes_and_firm_numbers(run: Path, chainsim: Chainsim) -> None:
    Path("fiu.toml").write_text(CODES, "utf-8")
    done = chainsim("export", run.name, "--format", "goaml", "--settings", "fiu.toml")
    roots = [ElementTree.parse(path).getroot() for path in done.stdout.split()]
    assert [root.findtext("report_code") for root in roots] == ["DPMSR", "DPMSR", "STR"]
    assert roots[2].findtext("rentity_id") == "4711"
    assert [it.text for it in roots[2].iter("indicator")] == ["ACTRC", "AFFRD"]
    for wrong in ("treshold = 1", "threshold = nan", 'currency = "EUR"', "["):
        Path("fiu.toml").write_text(wrong, "utf-8")
        done = chainsim("export", run.name, "--format", "goaml", "--settings", "fiu.toml")
        assert done.returncode == 2


@pytest.mark.optional
@pytest.mark.skipif("GOAML_XSD" not in os.environ, reason="needs GOAML_XSD and xmllint")
def test_goaml_reports_are_valid_against_the_xsd(run: Path, chainsim: Chainsim) -> None:
    """``CODES`` are from the United Arab Emirates' schema 5.0.2."""
    Path("fiu.toml").write_text(CODES, "utf-8")
    paths = chainsim("export", run.name, "--format", "goaml", "--settings", "fiu.toml").stdout
    command = ["xmllint", "--noout", "--schema", os.environ["GOAML_XSD"], *paths.split()]
    checked = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert checked.stderr.count(" validates") == 3, checked.stderr


@pytest.mark.parametrize(
    ("amount", "settings"),
    [
        ("10000.00 EUR", ""),
        ("2000000 JPY", "threshold = 2000000"),
        ("3000.125 KWD", "threshold = 3000"),
    ],
)
def test_goaml_reports_use_the_currency_of_the_scenario(
    chainsim: Chainsim, amount: str, settings: str
) -> None:
    figure, currency = amount.split()
    mint = 'from = "sbp", tx = "CASH_MINT", body.account = "sbp/cash", body.physical = true'
    Path("own.toml").write_text(
        f"""
        name = "own"
        duration = "3s"
        validators = 4
        consensus.signatures = "fast"
        [genesis]
        include = "none"
        currencies = ["{currency}"]
        parties = [{{ id = "sbp", role = "sbp", country = "DE" }}]
        accounts = [{{ id = "sbp/cash", owner = "sbp" }}]
        [[workload]]
        kind = "script"
        steps = [{{ at = "1s", {mint}, body.amount = "{amount}" }}]
        """,
        "utf-8",
    )
    done = chainsim("run", "own.toml")
    assert done.returncode == 0, done.stderr
    unset = chainsim("export", "@last", "--format", "goaml")
    assert ("is unknown" in unset.stderr) == bool(settings)
    Path("fiu.toml").write_text(settings, "utf-8")
    done = chainsim("export", "@last", "--format", "goaml", "--settings", "fiu.toml")
    root = ElementTree.parse(done.stdout.strip()).getroot()
    assert root.findtext("currency_code_local") == root.findtext(".//currency_code") == currency
    assert root.findtext(".//amount_local") == root.findtext(".//balance") == figure


def test_goaml_report_states_the_account_balance(
    run: Path, chainsim: Chainsim, tmp_path: Path
) -> None:
    """Client 3 began with 50 million, and paid in 0.9 and 1.2."""
    assert chainsim("export", run.name, "--format", "goaml").returncode == 0
    [path] = (tmp_path / "runs" / "private" / "fmu" / run.name / "bank-a").iterdir()
    assert ElementTree.parse(path).getroot().findtext(".//balance") == "52100000.00"


def everything(folder: Path) -> bytes:
    """The concatenated, decompressed contents of all files in a folder."""
    found = b""
    for path in sorted(folder.rglob("*")):
        if path.is_file():
            content = path.read_bytes()
            found += gzip.decompress(content) if path.suffix == ".gz" else content
    return found


def test_goaml_reports_leak_neither_to_the_run_folder_nor_to_other_firms(
    run: Path, chainsim: Chainsim, tmp_path: Path
) -> None:
    assert chainsim("report", run.name).returncode == 0
    before = everything(run)
    assert b"CASH_MINT" in before
    assert chainsim("export", run.name, "--format", "goaml").returncode == 0
    after = everything(run)
    assert after == before, "the run folder is as it was: block, trace, summary, report, SQLite"
    private = tmp_path / "runs" / "private" / "fmu" / run.name
    for path in private.rglob("*.xml"):
        for sign in (path.name, "rentity_id", "report_code", "goaml-report", "structuring"):
            assert sign.encode() not in after
    clients = {"exchange-a": "client-1", "exchange-b": "client-2", "bank-a": "client-3"}
    for store in private.glob("*/"):
        content = everything(store)
        for firm, client in clients.items():
            assert (client.encode() in content) == (firm == store.name)


def test_goaml_export_into_the_run_folder_is_rejected(run: Path, chainsim: Chainsim) -> None:
    inside = str(run / "reports")
    done = chainsim("export", run.name, "--format", "goaml", "-o", inside)
    assert done.returncode == 2
    assert "confidential" in done.stderr
    assert not (run / "reports").exists()


def test_export_rejects_a_missing_or_corrupt_chain_database(run: Path, chainsim: Chainsim) -> None:
    for content in (None, b"no database"):
        (run / "chain.sqlite").unlink()
        if content is not None:
            (run / "chain.sqlite").write_bytes(content)
        for kind in ("beancount", "csv", "goaml", "xlsx"):
            done = chainsim("export", run.name, "--format", kind)
            assert done.returncode == 2
            assert "chain.sqlite" in done.stderr
        (run / "chain.sqlite").write_bytes(b"")
    assert chainsim("export", "nothing", "--format", "csv").returncode == 2


def test_exported_opening_balances_match_genesis(run: Path) -> None:
    opening = read_chain(run / "chain.sqlite").opening()
    assert opening["client-1/main", "PKR", "free"] == 5_000_000_000
    assert not any(partition != "free" for _, _, partition in opening)


def test_export_handles_special_characters_in_the_folder_name(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    odd = tmp_path / "a b #1 50%?"
    odd.mkdir()
    (odd / "small.toml").write_text(
        'name = "small"\nduration = "2s"\nvalidators = 4\nconsensus.signatures = "fast"\n', "utf-8"
    )
    done = chainsim("run", str(odd / "small.toml"), "--out", str(odd))
    assert done.returncode == 0, done.stderr
    [run] = (place for place in odd.iterdir() if place.is_dir())
    for kind in ("csv", "beancount"):
        done = chainsim("export", str(run), "--format", kind)
        assert done.returncode == 0, done.stderr
