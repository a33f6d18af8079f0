"""A party pays and reads from Python and the command line, against real validators."""

import json
import signal
from contextlib import closing
from pathlib import Path

import pytest
import trio

import chainsim
from tests.live.pilot.network import Network
from tests.settlement_bot import MARKET, settle_invoices

pytestmark = pytest.mark.slow

BODY = {"source": "payer/cash", "target": "payee/cash", "amount": "1.00 PKR"}


def test_payment_file_submitted_from_python_and_again_from_the_cli_pays_only_once(
    tmp_path: Path,
) -> None:
    lines = ({"reference": f"r{n}", "type": "TRANSFER", "body": BODY} for n in range(20))
    (file := tmp_path / "payments.jsonl").write_text("\n".join(map(json.dumps, lines)))
    with closing(Network(tmp_path)) as network:
        party = chainsim.Party(tmp_path / "net/payer")
        before = party.balance("payer/cash").free("PKR")
        assert [it.ok for it in party.submit_all(file)] == [True] * 20
        assert "20 were sent by an earlier call" in network.submit("payer", "--file", str(file)).out
        assert party.balance("payer/cash").free("PKR") == before - 2000
        assert party.receipt("r7").receipt.ok
        other = party.submit("TRANSFER", BODY | {"amount": "2.00 PKR"}, reference="r7")
        assert (other.code, other.first.ok) == ("E_DUP", True)
        with pytest.raises(chainsim.Refused, match="may read"):
            party.balance("payee/cash")


def test_the_function_tested_in_simulation_passes_on_real_nodes_whose_leader_is_killed(
    tmp_path: Path,
) -> None:
    (market := tmp_path / "market.toml").write_text(MARKET)
    validators = ("v0", "v1", "v2", "v3")
    network = Network(tmp_path, scenario=market, validators=validators)
    views = []

    def kill_leader() -> None:
        views.append(network.metric("v1", "view"))
        network.stop(validators[views[0] % 4], signal.SIGKILL)

    async def settle() -> None:
        async with (
            chainsim.AsyncParty(tmp_path / "net/bob", timeout="90s") as bob,
            chainsim.AsyncParty(tmp_path / "net/alice", timeout="90s") as alice,
        ):
            await settle_invoices(bob, alice, lambda: trio.to_thread.run_sync(kill_leader))

    with closing(network):
        trio.run(settle)
        assert all(network.metric(name, "view") > views[0] for name in network.nodes)
