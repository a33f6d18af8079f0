"""``chainsim designs`` and ``chainsim.designs``: their arguments, their output, and Ctrl-C."""

import json
from pathlib import Path

import msgspec
import pytest

import chainsim as api
from chainsim.api.designs import designs_of
from chainsim.cli.plan_network.designs_view import DesignsView
from chainsim.studies.designs.memo.wording import Memo
from chainsim.studies.designs.study import DesignStudy
from chainsim.studies.designs.values import Institutions, Question, Reason
from chainsim.support import stopping
from scenarios.syntax.changes import Changes
from tests.unit.cli.conftest import SMALL
from tests.unit.studies.designs.compared import largest


@pytest.mark.parametrize(
    ("sources", "options", "labels"),
    [
        (["old/a.toml", "quick"], {}, ["a", "quick"]),
        (["old/a.toml", "new/a.toml"], {}, ["old/a", "new/a"]),
        (["a.toml", "a.toml"], {}, ["a", "a (2)"]),
        ([{"schema": 6}, SMALL], {}, ["design 1", "design 2"]),
        (["a", "b"], {"protocols": ["raft"], "labels": ["Old", "New"]}, ["Old", "New"]),
        (
            ["a", "b"],
            {"sizes": [4, 7]},
            ["a + 4 seats", "a + 7 seats", "b + 4 seats", "b + 7 seats"],
        ),
        (["a"], {"varied": [("validators[0].city", ["west", "abu-dhabi"])]}, ["West", "Abu Dhabi"]),
        (["a"], {"varied": [("cpu.sign", ["1ms", "2s"])]}, ["sign 1 ms", "sign 2 s"]),
    ],
)
def test_labels_name_only_what_differs_between_the_designs(sources, options, labels):
    assert [design.label for design in designs_of(sources, print, Changes(), **options)] == labels


def test_each_design_has_the_common_settings_and_the_values_of_its_label():
    varied = [("seed", ["1", "2"])]
    designs = designs_of(
        ["a"], print, Changes.of(["seed=9"]), protocols=["pbft", "raft"], sizes=[7], varied=varied
    )
    assert {design.label: design.changes for design in designs} == {
        f"{name} + seed {seed}": Changes(
            Changes.of(["seed=9", f"seed={seed}"]).settings, name.lower(), 7
        )
        for name in ("PBFT", "Raft")
        for seed in (1, 2)
    }


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ("quick", "at least two designs"),
        ("quick sandbox --validators 4,5,6", "this gives 6 designs"),
        ("quick quick --label A", "got 1 label for 2 designs"),
        ("quick quick --label A --label A", "a label of its own"),
        ("quick quick --for 0s", "longer than 0 s"),
        ("quick quick -o memo.pdf", "format .html"),
        ("quick quick -o small.toml", "was not overwritten"),
        ("quick quick --fault crash v1", "a fault needs quotes"),
    ],
)
@pytest.mark.usefixtures("small")
def test_bad_arguments_are_refused_before_the_work(chainsim, monkeypatch, arguments, error):
    monkeypatch.setattr(DesignStudy, "run", lambda *_: pytest.fail("the work has begun"))
    done = chainsim("designs", *arguments.split())
    assert (done.returncode, error in " ".join(done.stderr.split())) == (2, True), done.stderr


def test_the_largest_table_has_every_row_within_80_columns(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "200")
    monkeypatch.delenv("FORCE_COLOR", raising=False)
    memo = Memo(largest())
    view = DesignsView(lambda: memo, is_quiet=False)
    view.print_designs()
    for row in memo.comparison.rows:
        view.print_row(row)
    view.print_conclusion()
    printed = capsys.readouterr().out
    assert max(map(len, printed.splitlines())) <= 80
    assert "…" not in printed
    rows = (*memo.question_rows(), *memo.outage_rows())
    assert printed.count(" * ") == sum(cell.is_marked for row in rows for cell in row.cells)


@pytest.mark.slow
def test_json_and_python_give_the_same_typed_findings(chainsim, small, monkeypatch):
    monkeypatch.setattr("sys.argv", ["pytest"])  # so that commands begin with "chainsim"
    fault = "crash node=v3 at=1s"
    options = ("--validators", "4,7", "--for", "3h", "--fault", fault, "--jobs", "1")
    done = chainsim("designs", small, *options, "--json")
    printed = json.loads(done.stdout)
    result = api.designs(small, validators=[4, 7], for_="3h", faults=fault, page="memo.html")
    assert (done.returncode, printed["interrupted"]) == (0, False)
    assert printed["findings"] == json.loads(msgspec.json.encode(result.findings))
    assert Path(printed["page"]).read_bytes() == result.page.read_bytes()
    assert result.answers["fewest-to-halt"]["4 seats"] == Institutions(2)
    assert result.best["fewest-to-halt"] == ["7 seats"]
    [outage] = result.findings.outages
    assert (outage.fault, result.findings.length_us) == (fault, 3 * 3600 * 10**6)


def stopping_after_first_row(monkeypatch, stop):
    run = DesignStudy.run

    def run_briefly(study, jobs, on_row=lambda _row: None, *others, **named):
        run(study, jobs, lambda row: (on_row(row), stop()), *others, **named)

    monkeypatch.setattr(DesignStudy, "run", run_briefly)


@pytest.mark.slow
def test_ctrl_c_keeps_the_finished_rows_in_the_table_and_on_the_page(chainsim, small, monkeypatch):
    stopping_after_first_row(monkeypatch, stopping.interrupt)
    done = chainsim("designs", small, "--validators", "4,7", "--jobs", "1", "-o", "memo.html")
    assert done.returncode == 130
    for text in (" ".join(done.stdout.split()), Path("memo.html").read_text("utf-8")):
        assert "is best at surviving absent institutions" in text
        assert "The comparison is unfinished." in text


@pytest.mark.slow
def test_ctrl_c_in_python_has_the_finished_rows(tmp_path, monkeypatch):
    def press_ctrl_c():
        raise KeyboardInterrupt

    stopping_after_first_row(monkeypatch, press_ctrl_c)
    with pytest.raises(KeyboardInterrupt) as stop:
        api.designs(SMALL, validators=[4, 7], page=tmp_path / "memo.html")
    findings = stop.value.so_far.findings
    unfinished = next(gap for gap in findings.left_out if gap.reason is Reason.INTERRUPTED)
    assert findings.rows
    assert Question.FINALITY in unfinished.questions


@pytest.mark.parametrize("arguments", ["quick sandbox", "./a.toml b.toml"])
def test_compare_points_to_designs_if_it_is_given_scenarios(chainsim, arguments):
    done = chainsim("compare", *arguments.split())
    assert (done.returncode, f" designs {arguments}" in " ".join(done.stderr.split())) == (2, True)
