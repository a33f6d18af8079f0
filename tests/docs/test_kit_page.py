"""Runs the examples of the test kit's guide."""

import re

import pytest

from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from consensus.raft.replica import Replica as Raft
from tests.docs.pages import ROOT, blocks

pytestmark = pytest.mark.slow

GUIDE = (ROOT / "docs/guides/test-kit.md").read_text("utf-8")
EXAMPLES = "\n\n".join(block.text for block in blocks(GUIDE) if " test_kit.py\n" in block.text)


def test_the_tests_of_the_guide_pass_without_a_warning(pytester):
    pytester.makepyfile(test_kit=EXAMPLES)
    result = pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin")
    result.assert_outcomes(passed=15, warnings=0)


def test_the_example_of_a_small_quorum_fails_with_the_right_quorum(pytester):
    pytester.makepyfile(test_kit=EXAMPLES.replace(", quorum=3", ""))
    result = pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin", "-k", "small_quorum")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["E *DID NOT RAISE*"])


REFERENCE = (ROOT / "docs/reference/harness.md").read_text("utf-8")
TESTS_OF_VARIANTS = """
import pytest
from chainsim.testing import CheckFailed


class Transparent(Wrapping):
    DECLARATION = replace(Wrapping.DECLARATION, opaque=False)


def pay(c, *labels):
    for label in labels:
        c.submit(label)
        c.settle()
    c.run_for("2s")


def test_leaders(cluster):
    c = cluster(protocol=Backwards)
    pay(c, "a")
    assert c.leader == "r3"
    c.check()


def test_envelopes(cluster):
    c = cluster(protocol=Wrapping)
    pay(c, "a", "b", "c")
    assert c.sent["envelope"]
    c.check()


def test_time_outs(cluster):
    c = cluster(protocol=Wrapping)
    with c.crash("r0"):
        c.submit("a")
        c.run_until("view-change-started", within="900ms")  # the scenario takes over 1 s
    c.settle()
    c.check()


def test_without_opaque_the_finding_names_it(cluster):
    c = cluster(protocol=Transparent)
    pay(c, "a", "b", "c")
    with pytest.raises(CheckFailed, match="own ENVELOPE.*opaque=True in DECLARATION"):
        c.check()
"""


def test_the_variants_of_the_reference_do_what_it_says(pytester):
    examples = [block.text for block in blocks(REFERENCE) if "(Replica):" in block.text]
    pytester.makepyfile(test_variants="\n\n".join([*examples, TESTS_OF_VARIANTS]))
    result = pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin")
    result.assert_outcomes(passed=4, warnings=0)


def test_the_reference_lists_exactly_the_message_types_of_the_shipped_protocols():
    table = REFERENCE.partition("| purpose | types under PBFT")[2].partition("\n\n")[0]
    declared = {name for replica in (Pbft, Qbft, Raft) for name in replica.DECLARATION.types}
    assert set(re.findall(r"`(.+?)`", table)) == declared
