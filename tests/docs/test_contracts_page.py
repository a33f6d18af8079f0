"""Runs the test of the guide to contracts, and measures its table of remedies again."""

import re

import pytest

import chainsim
from tests.docs.pages import ROOT, save_files

pytestmark = pytest.mark.slow

GUIDE = (ROOT / "docs/guides/contracts.md").read_text("utf-8")
EXAMPLE = "chainsim.examples.contracts.front_running"
BATCHES = ("contracts.book.operator=central-bank", f"workload[0].flow={EXAMPLE}:rounds_in_batches")
REMEDIES = {
    "only authorities lead": ('consensus.leaders=["ministry","central-bank"]',),
    "leaders take turns": ("consensus.protocol=qbft",),
    "batches": BATCHES,
    "batches, and the leader postpones the bid": (
        *BATCHES,
        f"faults[0].behaviour={EXAMPLE}:Postpone",
    ),
}


def test_the_test_of_the_guide_passes_and_its_flow_keeps_the_invariant(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    save_files(GUIDE, pytester.path)
    busy = """
        import chainsim

        def test_busy():
            assert chainsim.run("busy.toml").exit_code == 0
    """
    pytester.makepyfile(test_busy=busy)
    # In this process, pytester would unload the contracts' modules that the tests import first.
    result = pytester.runpytest_subprocess("-p", "chainsim.pytest_plugin")
    result.assert_outcomes(passed=2, warnings=0)


@pytest.mark.parametrize("remedy", REMEDIES)
def test_each_remedy_has_the_gain_and_the_loss_of_the_table(remedy):
    stated = re.search(rf"^\| {remedy} \|.*\| ([\d,]+) \| ([\d,]+) \|$", GUIDE, re.MULTILINE)
    gain, loss = (100 * int(usd.replace(",", "")) for usd in stated.groups())
    run = chainsim.run(chainsim.load("front-running", [*REMEDIES[remedy]]))
    cents = {row.party: row.amount for row in run.summary.beside.changes.gains}
    assert (cents.get("exchange-a", 0), cents.get("asia-fund", 0)) == (gain, -loss)
