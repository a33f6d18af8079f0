"""Runs the tests of "A changed rule" in docs/guides/own-attacks.md, with and without each flaw."""

import re
import sys
from types import ModuleType

import pytest

from chainsim.testing import ClusterFailure, cluster
from tests.docs.pages import ROOT, blocks

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs/guides/own-attacks.md").read_text("utf-8")


@pytest.mark.parametrize("title", ["A trusted leader", "A quorum of all"])
def test_an_example_passes_as_printed_and_fails_as_shown_with_its_flaw(
    title: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    section = PAGE.split(f"### {title}\n")[1].split("\n### ")[0]
    code, shown = (block.text for block in blocks(section))
    [flawed] = re.findall(r"With `(cluster\(.*?\))`", section)
    [name] = re.findall(r"def (test_\w+)", code)
    module = ModuleType("test_rules")
    monkeypatch.setitem(sys.modules, "test_rules", module)

    exec(code, vars(module))
    getattr(module, name)(cluster)

    exec(re.sub(r"cluster\(.*\)", flawed, code), vars(module))
    with pytest.raises(ClusterFailure) as failure:
        getattr(module, name)(cluster)
    printed = " ".join(f"{failure.typename}: {failure.value}".split())
    for part in shown.split("..."):
        assert " ".join(part.split()) in printed
