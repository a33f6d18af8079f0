"""The guides teach the current file format, and show how each of their runs ends."""

import re
from pathlib import Path

import pytest

from scenarios.tables.meanings import SCHEMAS
from tests.docs.pages import ROOT, blocks, steps

GUIDES = sorted((ROOT / "docs/guides").glob("*.md"))


def test_the_guides_and_the_template_use_the_current_schema() -> None:
    for path in (*GUIDES, ROOT / "scenarios/data/new-scenario.toml"):
        for number in re.findall(r'schema(?: = |": )(\d+)', path.read_text("utf-8")):
            assert int(number) == max(SCHEMAS), path


@pytest.mark.parametrize("page", GUIDES, ids=lambda page: page.stem)
def test_the_excerpt_of_a_run_includes_its_verdict(page: Path) -> None:
    """``test_pages.py`` compares only the lines that a page shows."""
    for block in blocks(page.read_text("utf-8")):
        if block.language != "console":
            continue
        for command, output in steps(block.text):
            if command.startswith("chainsim run ") and "--vary" not in command:
                assert re.search(r"^[✓!✗] ", output, re.MULTILINE), command
