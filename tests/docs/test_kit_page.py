"""Runs the examples of the test kit's guide and reference."""

from __future__ import annotations

import pytest
from hypothesis import Phase, settings
from hypothesis.stateful import run_state_machine_as_test

from chainsim.testing import CheckFailed
from tests.cases import sized
from tests.docs.pages import ROOT, blocks

pytestmark = pytest.mark.slow

GUIDE = (ROOT / "docs/guides/test-kit.md").read_text("utf-8")
PAGE = (ROOT / "docs/reference/test-kit.md").read_text("utf-8")
(EXAMPLE,) = (block.text for block in blocks(PAGE) if "RuleBasedStateMachine" in block.text)


def test_the_tests_of_the_guide_pass_without_a_warning(pytester):
    examples = [block.text for block in blocks(GUIDE) if block.language == "python"]
    pytester.makepyfile(test_kit="\n\n".join(examples))
    result = pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin")
    result.assert_outcomes(passed=12, warnings=0)


def run(example, **changes):
    names = {"__name__": __name__}
    exec(example, names)
    page_settings = names["TestNetwork"].settings
    run_state_machine_as_test(names["Network"], settings=settings(page_settings, **changes))


def test_the_state_machine_finds_the_fork_of_a_small_quorum():
    with pytest.raises(CheckFailed, match="a fork of the ledger") as caught:
        run(EXAMPLE, phases=sized([Phase.generate], [Phase.generate, Phase.shrink]))
    steps = "\n".join(caught.value.__notes__)
    assert "pay(client='dealer-a')" in steps
    assert "pay(client='dealer-b')" in steps


@pytest.mark.acceptance
@pytest.mark.filterwarnings("ignore::chainsim.testing.NoVerdict")
@pytest.mark.filterwarnings("ignore:the fault partition did nothing")  # an example may end on it
def test_the_state_machine_passes_with_a_safe_quorum():
    run(EXAMPLE.replace(", quorum=2", ""))
