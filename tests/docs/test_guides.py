"""The guides teach the current file format, show how each run ends, and give working recipes."""

import re
from pathlib import Path

import pytest

from scenarios.tables.meanings import SCHEMAS
from tests.docs.pages import ROOT, Session, blocks, steps
from tests.live.person import Person

GUIDES = sorted((ROOT / "docs/guides").glob("*.md"))
SEVERAL_RUNS = re.compile(r"--vary|--rate \S+,")


def test_the_guides_and_the_template_use_the_current_schema() -> None:
    for path in (*GUIDES, *(ROOT / "scenarios/data").glob("new-*")):
        for number in re.findall(r'schema(?: = |": )(\d+)', path.read_text("utf-8")):
            assert int(number) == max(SCHEMAS), path


@pytest.mark.parametrize("page", GUIDES, ids=lambda page: page.stem)
def test_the_excerpt_of_a_run_includes_its_verdict(page: Path) -> None:
    """``test_pages.py`` compares only the lines that a page shows. A table of several runs has no
    verdict."""
    for block in blocks(page.read_text("utf-8")):
        if block.language != "console":
            continue
        for command, output in steps(block.text):
            if command.startswith("chainsim run ") and not SEVERAL_RUNS.search(command):
                assert re.search(r"^[✓!✗] ", output, re.MULTILINE), command


@pytest.mark.slow
def test_the_recipe_for_coupons_pays_them_and_repays_the_bill(tmp_path: Path) -> None:
    page = (ROOT / "docs/guides/scenarios.md").read_text("utf-8")
    recipe = re.search(r"add `(workload = .*?)`, and a `duration`.*?`(.*?)`", page, re.DOTALL)
    assert recipe is not None
    session = Session(tmp_path)
    session.save_scenarios(page)
    with (tmp_path / "market.toml").open("a") as market:
        market.write(f"{recipe[1]}\nduration = {recipe[2]}\n")
    output = session.run("chainsim run market.toml --verbose")
    assert "✓ everything holds" in output, output
    for payment in ("redemption of BILL", "coupon 1 of BOND", "coupon 1 of SUKUK"):
        assert re.search(rf"{payment} .* on time", output), output


@pytest.mark.acceptance
def test_the_dashboard_exposes_and_expels_the_cheating_validator(tmp_path: Path) -> None:
    page = (ROOT / "docs/guides/dashboard.md").read_text("utf-8")
    section = page.split("## Expel a cheating validator\n")[1].split("\n## ")[0]
    start, cheat, expel = re.findall(r"`([^`]+)`", section)
    with Person(tmp_path, "-m", *start.split()) as terminal:
        terminal.sees("╭ money")
        terminal.press(f"++{cheat}\r")
        terminal.sees("Exchange B is Byzantine: it signed conflicting votes")
        terminal.press(f"{expel}\r")
        terminal.sees("exchange-b no longer votes", "All 4 validators take part")
        terminal.press("q")
        assert terminal.ends() == 130  # the user quits before the run's end
