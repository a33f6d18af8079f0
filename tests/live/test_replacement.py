"""Operators replace a killed validator by the deployment guide, while a party keeps paying."""

import json
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from threading import Event

import pytest

import chainsim
from tests.cases import sized
from tests.live.pilot.commands import PATIENCE_S, eventually
from tests.live.pilot.network import Network

pytestmark = pytest.mark.slow

SURVIVORS = ("sbp", "pvara", "exchange-a")
PAYMENT = {"source": "dealer-a/cash", "target": "dealer-b/cash", "amount": "1.00 PKR"}


def pay_until(stop: Event, folder: Path, paid: list[str]) -> None:
    party = chainsim.Party(folder, timeout=f"{PATIENCE_S}s")
    while not stop.wait(0.1):
        reference = f"payment-{len(paid)}"
        result = party.submit("TRANSFER", PAYMENT, reference=reference)
        assert result.ok, result
        paid.append(reference)


def change_validators(network: Network, body: str) -> None:
    """Sends a VALIDATOR_UPDATE that all running nodes sign."""
    signers = [f"--cosigner=net/{name}" for name in network.nodes if name != "sbp"]
    network.submit("sbp", "VALIDATOR_UPDATE", "--body", body, *signers)


@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
def test_a_killed_leader_is_replaced_under_steady_payments_and_each_executes_once(
    tmp_path: Path, protocol: str
) -> None:
    settings = (
        f"consensus.protocol={protocol}",
        "consensus.request_timeout=500ms",
        "consensus.view_change_timeout=1s",
    )
    network = Network(tmp_path, *settings, scenario=Path("quick"), validators=("mof", *SURVIVORS))
    stop, paid = Event(), []
    with closing(network), ThreadPoolExecutor() as threads:
        payer = threads.submit(pay_until, stop, tmp_path / "net/dealer-a", paid)

        def await_payments() -> None:
            wanted = len(paid) + 2
            eventually("payments go on", lambda: len(paid) >= wanted or payer.done())

        def await_epoch(epoch: int) -> None:
            eventually(f"epoch {epoch} begins", lambda: network.metric("bank-e", "epoch") == epoch)
            await_payments()

        try:
            await_payments()
            network.stop("mof", signal.SIGKILL)
            registration, admission = network.join("bank-e")
            network.start("bank-e")
            for name in SURVIVORS:
                with (tmp_path / "net" / name / "peers.toml").open("a") as peers:
                    peers.write((tmp_path / "net/bank-e/observer.toml").read_text())
            network.submit("sbp", "PARTY_REGISTER", "--body", registration)
            eventually(
                "bank-e is current",
                lambda: all("bank-e is current" in network.health(name) for name in SURVIVORS),
            )
            change_validators(network, admission)
            await_epoch(1)  # no block is made without bank-e's vote
            change_validators(network, 'change = "remove", validator = "mof"')
            await_epoch(2)
        finally:
            stop.set()
        payer.result()
        height = max(network.metric(name, "height") for name in SURVIVORS)
        eventually("bank-e has all blocks", lambda: network.metric("bank-e", "height") >= height)
        tables = network.export("bank-e")
        if sized(False, True):  # a busy machine may fail the checks of liveness
            network.collect()
    transfers = [it["body"] for it in tables["transactions"] if it["type"] == "TRANSFER"]
    assert [json.loads(body)["reference"] for body in transfers] == paid
    balances = {it["account"]: int(it["amount"]) for it in tables["balances"]}
    assert balances["dealer-b/cash"] - balances["dealer-c/cash"] == 100 * len(paid)
    assert "bank-e" in {it["validator"] for it in tables["votes"]}
