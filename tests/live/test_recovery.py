"""The procedure of docs/guides/recovery.md, with real processes."""

import shutil
import signal
from contextlib import closing
from pathlib import Path

import pytest

from tests.live.pilot.commands import eventually
from tests.live.pilot.network import FOUNDERS, Network
from tests.live.pilot.payer import Payer

pytestmark = pytest.mark.slow


def test_recovery_after_losing_two_disks_keeps_each_payment_exactly_once(tmp_path: Path) -> None:
    with closing(Network(tmp_path)) as network:
        payer = Payer(network)
        payments = [payer.account.new("TRANSFER") for _ in range(4)]
        payer.pay(*payments[:3])
        eventually("a survivor has them", lambda: network.metric("mof", "transactions_total") == 3)
        for name in FOUNDERS:
            network.stop(name, signal.SIGKILL)
        survivors = [f"--recover=net/{name}" for name in FOUNDERS[:3:2]]
        for name in FOUNDERS[1::2]:
            shutil.rmtree(tmp_path / "net" / name)
            member = network.run("deploy", "--replace", name, "--out", "net").out.strip()
            survivors.append(f"--recover={member}")
        assert "Later blocks may be lost" in network.run("deploy", *survivors, "--out", ".").out
        assert "was retired" in network.run("node", "net/mof", codes=(2,)).errors
        for name in (*FOUNDERS, "payer"):
            network.run("deploy", "--apply", "successor.json", "--out", f"net/{name}")
        for name in FOUNDERS:
            network.start(name)
        again = network.submit("payer", "--file", "payments.jsonl")
        assert again.out.count("of an earlier chain") == 3
        payer.pay(payments[3])
        paid = sum(it.paisa for it in payments)
        balance = {"account": "payee/cash", "asset": "PKR", "partition": "free", "freeze": ""}
        tables = (network.export(name) for name in FOUNDERS)
        balance |= {"amount": str(paid), "country": "PK"}
        assert any(balance in it["balances"] for it in tables)
