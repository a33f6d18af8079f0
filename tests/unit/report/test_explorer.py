"""The selection of screens that a report's explorer embeds."""

import shutil
from pathlib import Path

import msgspec
import pytest

from chainsim.api.browsing import chain_of_run
from chainsim.report.pages import explorer
from chainsim.report.replay.observed import Observed
from tests.stored.runs import BOND_FORK, GRIDLOCK, RUNS
from tests.unit.report.conftest import recorded
from tests.unit.report.explorer import explorer_agrees, explorer_in, with_refusal

pytestmark = pytest.mark.slow


def test_a_small_run_is_complete_and_agrees_with_python(folder: Path) -> None:
    assert explorer_in(folder).note == ""
    assert set(explorer_agrees(folder)) == {""}


@pytest.mark.parametrize("name", [GRIDLOCK, BOND_FORK])
def test_a_run_of_an_earlier_release_agrees_with_python(name: str) -> None:
    assert set(explorer_agrees(RUNS[name])) == {""}


def test_a_selection_keeps_the_refused_and_the_slowest_and_says_so(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert sum(explorer.SHARES.values()) * 4 // 3 < 950_000
    monkeypatch.setitem(explorer.SHARES, "transactions", 1_200)
    folder = recorded(tmp_path, with_refusal())
    selection, chain = explorer_in(folder), chain_of_run(folder)
    names = {name for page in selection.pages for name in page.names}
    assert {chain.find(name).transactions[0].id for name in ("refused", "slowest")} <= names
    every = {entry.id for entry in chain.find("transactions").transactions}
    assert f"only {len(every & names)} of {len(every)} transactions." in selection.note


@pytest.mark.usefixtures("no_figures")
def test_a_report_of_a_damaged_chain_has_a_note_for_an_explorer(
    observed: Observed, tmp_path: Path
) -> None:
    from chainsim.report.pages.page import page

    copy = shutil.copytree(observed.folder, tmp_path / "run")
    (copy / "chain.sqlite").write_bytes(b"damaged")
    html = page(msgspec.structs.replace(observed, folder=copy))
    section = html.partition('<section id="explorer"')[2].partition("</section>")[0]
    assert "no readable chain" in section
    assert "<form" not in section
