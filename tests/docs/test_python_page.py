"""Runs the examples of docs/guides/python.md, and checks the reference's lists of columns."""

import re
from pathlib import Path
from typing import Any

import pytest

from tests.docs.pages import ROOT, blocks

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs/guides/python.md").read_text("utf-8")
REFERENCE = (ROOT / "docs/fields/results.md").read_text("utf-8")


def test_guide_goes_from_a_csv_file_to_a_chart_with_the_documented_columns(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    names: dict[str, Any] = {}
    for block in blocks(PAGE):
        exec(block.text, names)
    assert (tmp_path / "settled.png").read_bytes().startswith(b"\x89PNG")
    assert names["axes"].lines[0].get_ydata()[-1] == sum(names["paid"]["amount_minor"]) / 100
    assert list(names["latency"].index) == [0, 0.05]
    reference = (ROOT / "docs/fields/run-folder.md").read_text("utf-8")
    section = reference.partition("### The table requests")[2].partition("\n#")[0]
    named = re.findall(r"`(\w+)`", "".join(re.findall(r"^\| [^|]+", section, re.M)))
    assert sorted(named) == sorted(names["run"].requests)
    listed = re.findall(r"^\| `(Run|Seats|Costs)\.(\w+)` \|.* \| (.*) \|$", REFERENCE, re.MULTILINE)
    assert len(listed) == 20
    for result, table, columns in listed:
        assert re.findall(r"`(\w+)`", columns) == list(getattr(names[result.lower()], table))
    assert 5 < float(names["capacity"].holds_up_to.removesuffix("/s")) < 30
