"""Oversized and damaged input is refused with exit code 2, before it exhausts the machine."""

import zipfile
from io import BytesIO
from pathlib import Path

import pytest
import xlwt
from xlsxwriter import Workbook

from chainsim.explore.sweep.cluster_code import fingerprint
from chainsim.runs.assembly import memory_limit
from scenarios.files.decoding.sheets import MAX_SHEETS, FileError, sheets
from tests.unit.cli.conftest import SMALL, Chainsim
from tests.unit.scenarios.workbook import write_workbook


@pytest.fixture(autouse=True)
def small(tmp_path: Path) -> None:
    (tmp_path / "small.toml").write_text(SMALL, "utf-8")


def test_workbook_with_a_cell_far_outside_its_table_is_refused_naming_the_sheet() -> None:
    data = BytesIO()
    with Workbook(data) as book:
        book.add_worksheet("Bids").write_blank(900_000, 9_000, None, book.add_format({"bold": 1}))
        book.add_worksheet("Notes").write(900_000, 9_000, "x")
    with pytest.raises(FileError, match='"Notes" has 900,001 rows and 9,001 columns'):
        sheets(data.getvalue())


@pytest.mark.parametrize(
    ("part", "content"),
    [
        (
            "content.xml",
            (
                b'<table:table table:name="a"><table:table-row table:number-rows-repeated="900001">'
                b'<table:table-cell office:value-type="float"/></table:table-row></table:table>'
            ),
        ),
        ("xl/worksheets/sheet1.bin", b"\x00\x04\xa0\xbb\x0d\x00" + b"\x02\x0c" + bytes(12)),
    ],
    ids=["ods", "xlsb"],
)
def test_oversized_sheets_in_other_zipped_workbook_formats_are_refused(
    part: str, content: bytes
) -> None:
    data = BytesIO()
    with zipfile.ZipFile(data, "w") as packed:
        packed.writestr(part, content)
    with pytest.raises(FileError, match="900,001 rows"):
        sheets(data.getvalue())


@pytest.mark.slow
def test_an_xls_file_with_a_stray_cell_is_refused() -> None:
    book, data = xlwt.Workbook(), BytesIO()
    book.add_sheet("Notes").write(65_000, 250, "x")
    book.save(data)
    with pytest.raises(FileError, match='"Notes" has 65,001 rows'):
        sheets(data.getvalue())


@pytest.mark.slow
def test_a_workbook_with_too_many_sheets_is_refused(tmp_path: Path) -> None:
    write_workbook(tmp_path / "a.xlsx", **{f"s{n}": [[1]] for n in range(MAX_SHEETS + 1)})
    with pytest.raises(FileError, match="more than 500 sheets"):
        sheets((tmp_path / "a.xlsx").read_bytes())


@pytest.mark.parametrize("command", ["run", "explore"])
def test_a_huge_vary_grid_is_refused(chainsim: Chainsim, command: str) -> None:
    values = ",".join(map(str, range(100)))
    done = chainsim(command, "small.toml", *(f"--vary={name}={values}" for name in "abc"))
    assert (done.returncode, "1,000,000 runs" in done.stderr) == (2, True)


def test_a_plan_larger_than_memory_is_refused_and_leaves_no_run(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(memory_limit, "memory_limit", lambda: 10**8)
    done = chainsim("run", "small.toml", "--set", "workload[0].rate=100000/s")
    assert (done.returncode, "100,000 transactions" in done.stderr) == (2, True)
    assert not list(Path().glob("runs/*"))


@pytest.mark.parametrize(
    "line", ["a" + ".a" * 2000 + " = 1", "a = {" + "a." * 2000 + "a = 1}"], ids=["key", "inline"]
)
def test_deeply_nested_toml_is_refused(chainsim: Chainsim, line: str) -> None:
    Path("deep.toml").write_text(f"{SMALL}{line}\n", "utf-8")
    done = chainsim("run", "deep.toml")
    assert (done.returncode, "nested too deeply" in done.stderr) == (2, True)


@pytest.mark.slow
def test_a_damaged_summary_or_chain_is_refused(chainsim: Chainsim) -> None:
    assert chainsim("run", "small.toml").returncode == 0
    [run] = Path("runs").glob("small-*")
    whole = (run / "chain.sqlite").read_bytes()
    for lost in (1, 2000, 4096, len(whole) // 2):
        (run / "chain.sqlite").write_bytes(whole[:-lost])
        for kind in ("csv", "xlsx", "beancount"):
            assert chainsim("export", str(run), "--format", kind).returncode == 2
        verified = chainsim("replay", str(run), "--verify")
        assert (verified.returncode, "chain.sqlite" in verified.stdout) == (5, True)
    assert not (run / "export").exists()
    (run / "chain.sqlite").write_bytes(whole)
    assert chainsim("replay", str(run), "--verify").returncode == 0
    for content in (b'{"a":' + b"[" * 100_000 + b"]" * 100_000 + b"}", b'{"scenario":"\xff"}'):
        (run / "summary.json").write_bytes(content)
        assert chainsim("report", str(run)).returncode == 2
        assert chainsim("replay", str(run), "--verify").returncode in (0, 2)
        assert chainsim("forensics", str(run)).returncode in (0, 2)


@pytest.mark.slow
def test_a_journal_that_is_not_utf8_is_refused(chainsim: Chainsim) -> None:
    sweep = ("explore", "small.toml", "--seeds", "1", "--jobs", "1")
    chainsim(*sweep)
    [journal] = Path("runs").rglob("journal.jsonl")
    journal.write_bytes(journal.read_bytes().replace(b'"job":"', b'"job":"\xff'))
    done = chainsim(*sweep, "--resume")
    assert (done.returncode, "isn't the journal" in done.stderr) == (2, True)


def test_the_worker_fingerprint_covers_data_files_but_not_bytecode(tmp_path: Path) -> None:
    data = tmp_path / "scenarios" / "data"
    data.mkdir(parents=True)
    found = []
    for name, content in (("a.csv", "1"), ("a.csv", "2"), ("b.toml", ""), ("c.pyc", "")):
        (data / name).write_text(content, "utf-8")
        found.append(fingerprint.__wrapped__(tmp_path))
    assert len(set(found)) == 3
    assert found[2] == found[3]
