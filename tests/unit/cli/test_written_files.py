"""The files that commands write: full disks, extensions, formulas and machine paths."""

import csv
import gc
from pathlib import Path

import matplotlib
import pytest

from chainsim.report.exports import slides
from chainsim.runs.folder_writing import new_folder
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.support.export_record import RECORD
from scenarios.loader import load_text
from tests.unit.cli.conftest import SMALL
from tests.unit.folders import contents, size_limit

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return run_recorded(load_text(SMALL), tmp_path_factory.mktemp("runs"), "milestones").run_dir


@pytest.mark.parametrize(
    ("command", "format_", "name"),
    [
        ("report", "perfetto", "a.json"),
        ("report", "pdf", "a.pdf"),
        ("export", "xlsx", "a.xlsx"),
        ("export", "beancount", "a.txt"),
    ],
)
def test_full_disk_keeps_the_earlier_file_and_names_it(chainsim, run, command, format_, name):
    arguments = (command, run, "--format", format_, "-o", name)
    assert chainsim(*arguments).returncode == 0  # also imports all modules before the limit
    size = Path(name).stat().st_size
    earlier, files = Path(name).read_bytes(), set(Path().iterdir())
    assert files - {Path(RECORD)} == {Path(name)}
    with size_limit(size // 2):
        done = chainsim(*arguments)
    gc.collect()
    assert (done.returncode, set(Path().iterdir())) == (2, files)
    assert Path(name).read_bytes() == earlier
    assert f"can't write {name}: File too large. Free some space" in done.stderr


def test_csv_export_replaces_no_table_unless_all_are_written(chainsim, run):
    Path("tables/votes.csv").mkdir(parents=True)
    Path("tables/blocks.csv").touch()
    done = chainsim("export", run, "--format", "csv", "-o", "tables")
    assert "can't write tables/votes.csv" in done.stderr
    assert {path.name for path in Path("tables").iterdir()} == {"blocks.csv", "votes.csv"}
    assert Path("tables/blocks.csv").read_text() == ""


@pytest.mark.parametrize(("name", "start"), [("a.json", b"{"), ("a.PDF", b"%PDF")])
def test_report_follows_the_extension_and_a_link_to_a_new_file(chainsim, run, name, start):
    Path(name).symlink_to("linked")
    assert chainsim("report", run, "-o", name).returncode == 0
    assert Path("linked").read_bytes().startswith(start)


@pytest.mark.parametrize(
    "command",
    [
        "report @last -o a.docx",
        "report @last --format html -o a.pdf",
        "compare @last @last -o a.pdf",
        "export @last --format xlsx -o a.csv",
    ],
)
def test_name_of_another_format_is_refused(chainsim, command):
    done = chainsim(*command.split())
    assert (done.returncode, contents(Path())) == (2, {})
    assert "choose another name" in done.stderr


def test_csv_of_variations_escapes_formulas_but_not_numbers(chainsim, small):
    done = chainsim("run", small, "--vary", "title==1+1,-05", "--csv", "--jobs", "1")
    assert [row["title"] for row in csv.DictReader(done.stdout.splitlines())] == ["'=1+1", "-05"]


def test_csv_of_variations_keeps_negative_quantities_but_not_what_follows_them(chainsim, small):
    kept, escaped = ["-400ms", "-1h30m", "-0.5%"], ["-1s+A1", "-1m1"]
    done = chainsim(
        "run", small, "--vary", f"title={','.join(kept + escaped)}", "--csv", "--jobs", "1"
    )
    titles = [row["title"] for row in csv.DictReader(done.stdout.splitlines())]
    assert titles == kept + [f"'{text}" for text in escaped]


def test_charts_ignore_and_keep_the_users_matplotlib_settings(chainsim, small, run, tmp_path):
    def drawn():
        chainsim(
            "run", small, "--vary", "title=a", "--jobs", "1", "--chart", str(tmp_path / "a.svg")
        )
        slides.write([slides.read_run(Path(run), "run")], tmp_path / "b.pdf")
        charts = [(tmp_path / name).read_bytes() for name in ("a.svg", "b.pdf")]
        (tmp_path / "a.svg").unlink()
        return charts

    usual = drawn()
    with matplotlib.rc_context({"text.usetex": True, "font.size": 30, "savefig.facecolor": "red"}):
        assert drawn() == usual
        assert matplotlib.rcParams["font.size"] == 30


def test_run_folder_at_an_absolute_path_does_not_name_it(run):
    files = [path for path in Path(run).rglob("*") if path.is_file()]
    assert files
    assert [path for path in files if bytes(Path(run).parent) in path.read_bytes()] == []


# Old version: only schema 1 stores this warning; later schemas refuse the file.
def test_stored_warning_names_a_data_file_without_its_absolute_path(tmp_path):
    (file := tmp_path / "days.csv").write_text("Date,State\n2021-12-23,Hesse\n2021-12-24,Berlin\n")
    [warning] = load_text(SMALL, overrides=["schema=1", f"genesis.calendar={file}"]).warnings
    assert warning.startswith("days.csv: ")


def test_relative_run_folder_stays_relative(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with new_folder.unfinished(Path("runs"), "quick", 1) as folder:
        assert new_folder.finish(folder, "done") == Path("runs/done")
