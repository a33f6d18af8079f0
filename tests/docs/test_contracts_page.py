"""Tests the escrow of the guide to contracts, and measures its table of remedies again."""

import re

import pytest

import chainsim
from chainsim.cli.write_and_run.new_contract import contract_files
from tests.docs.pages import ADDITION, ROOT, blocks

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


def test_the_excerpts_are_from_the_files_that_new_writes(tmp_path):
    written = "\n".join(contract_files(tmp_path / "escrow.py").values())
    excerpts = [
        block.text
        for block in blocks(GUIDE)
        if block.language == "python" and not ADDITION.match(block.text)
    ]
    assert excerpts
    for passage in "\n".join(excerpts).split("\n\n"):
        assert passage in written


@pytest.mark.usefixtures("shared_runs", "without_summary_runs")
@pytest.mark.parametrize("remedy", REMEDIES)
def test_each_remedy_has_the_gain_and_the_loss_of_the_table(remedy):
    stated = re.search(rf"^\| {remedy} \|.*\| ([\d,]+) \| ([\d,]+) \|$", GUIDE, re.MULTILINE)
    gain, loss = (100 * int(usd.replace(",", "")) for usd in stated.groups())
    run = chainsim.run(chainsim.load("front-running", [*REMEDIES[remedy]]))
    cents = {row.party: row.amount for row in run.summary.beside.changes.gains}
    assert (cents.get("exchange-a", 0), cents.get("asia-fund", 0)) == (gain, -loss)
