"""A new type of transfer needs no edit in ``browse`` or ``proofs``."""

import shutil
import subprocess
import sys

import pytest

from tests.settlement_bot import MARKET
from tests.sources import ROOT

pytestmark = pytest.mark.slow

# Its name begins like those of the payment queue, in which it has no part.
GIFT = """
__all__ += ["Gift"]

class Gift(Transfer, frozen=True, kw_only=True, tag="PAYMENT_GIFT"):
    DEAL = DealStep("transfer", "settles")
    LINE = "give {target:owner} {amount}"

def give(ctx: TxContext, body: Gift) -> None:
    transfer(ctx, body)
"""
PROGRAM = """
import sys, tomllib
import chainsim
from chainsim.api.proofs import prove
from chainsim.checks.money.audit import RULES
from chainsim.chain.proofs.wording import sentence
from nodes.ledger import transactions as tx

RULES[tx.Gift] = RULES[tx.Transfer]
body = {"source": "bob/cash", "target": "alice/cash", "amount": "7.00 USD"}
steps = [{"at": "1s", "from": "bob", "tx": "PAYMENT_GIFT", "body": body}]
scenario = tomllib.loads(sys.argv[1]) | {"steps": steps}
run = chainsim.run(scenario, {"consensus.checkpoint_interval": 1}, out="runs")
[entry] = run.chain.find("payments").transactions
print(entry.outcome)
print(run.chain.account("alice").statements[0].deals[0].line)
print(sentence(prove(run.folder, run.chain.transaction(entry.id))[0].signed))
"""


def test_an_added_type_of_transfer_is_listed_booked_and_proven(tmp_path):
    for package in ("chainsim", "consensus", "nodes", "scenarios"):
        shutil.copytree(ROOT / package, tmp_path / package)
    ledger = tmp_path / "nodes/ledger"
    for name, text in (
        ("settlement/payments.py", GIFT),
        ("request_execution.py", 'HANDLERS["PAYMENT_GIFT"] = payments.give\n'),
        ("roles.csv", "PAYMENT_GIFT,dealer,,LICENSED,no,,\n"),
    ):
        with (ledger / name).open("a") as file:
            file.write(text)
    command = [sys.executable, "-c", PROGRAM, MARKET]
    printed = subprocess.check_output(command, cwd=tmp_path, text=True)
    outcome, line, proven = printed.splitlines()
    assert (outcome, line) == ("settled", "bob transfers 7.00 USD to alice")
    assert "had executed bob#1 in block 1 (bob gives alice 7.00 USD)" in proven
