"""Runs the examples of the test kit's guide."""

from __future__ import annotations

import pytest

from tests.docs.pages import ROOT, blocks

pytestmark = pytest.mark.slow

GUIDE = (ROOT / "docs/guides/test-kit.md").read_text("utf-8")


def test_the_tests_of_the_guide_pass_without_a_warning(pytester):
    examples = [block.text for block in blocks(GUIDE) if " test_kit.py\n" in block.text]
    pytester.makepyfile(test_kit="\n\n".join(examples))
    result = pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin")
    result.assert_outcomes(passed=11, warnings=0)
