"""Tests the escrow of the guide to contracts, and measures its table of remedies again."""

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
CALLS_IN_THE_KIT = """
import pytest
import trio


@pytest.mark.trio
async def test_only_the_buyer_ends_a_deal(network):
    async with network(scenario="escrow.toml") as net:
        alice, bob = net.party("alice"), net.party("bob")
        await trio.sleep(6)  # simulated seconds
        assert (await bob.call("escrow.confirm", name="lamp")).code == "E_CONTRACT"
        await trio.sleep(5)
        assert (await alice.call("escrow.take_back", name="lamp")).ok
"""


def test_a_party_calls_the_escrow_and_its_flow_keeps_the_invariant(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    save_files(GUIDE, pytester.path)
    busy = """
        import chainsim

        def test_busy():
            assert chainsim.run("busy.toml").exit_code == 0
    """
    pytester.makepyfile(test_busy=busy, test_escrow=CALLS_IN_THE_KIT)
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
