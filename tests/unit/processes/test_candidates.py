"""A deployed candidate follows the chain before it gets a seat, and ``submit`` warns otherwise."""

import json

import pytest
import trio

from chainsim.processes.deployed.candidates import ASK_S
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.join import join
from chainsim.processes.deployed.monitoring import Monitor, health_problems
from chainsim.processes.deployed.orders import operation_of
from chainsim.processes.deployed.submit import WARNING_S, OperatorClient, client_role
from consensus.messages import CertifiedBatch
from tests.unit.processes.network import SCENARIO, VALIDATORS, Network
from tests.unit.processes.operations import broken, judged

pytestmark = pytest.mark.slow

LIVE = VALIDATORS[:3]
"""The validators that run; v3 is down."""
OVERDUE_S = 15
"""Longer than the progress bound under the time-outs below."""


@pytest.fixture
def protocol() -> str:
    return "pbft"


@pytest.fixture
async def network(tmp_path, nursery, autojump_clock, monkeypatch, protocol) -> Network:
    """Three of four validators, a short chain, and a registered candidate that runs unlisted."""
    hasty = f'protocol = "{protocol}", request_timeout = "200ms", view_change_timeout = "200ms"'
    scenario = SCENARIO.replace("window = 4", f"window = 4, {hasty}")
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    ports = {7000 + n: f"v{n}" for n in range(4)} | {7010: "new"}
    monkeypatch.setattr(trio, "open_tcp_stream", lambda _, port: network.connect(ports[port]))
    new = join(network.root / "v0", "new", network.root, ["localhost"], 7010)
    network.folders["new"] = Folder(new.path)
    network.admission = f'change = "add", validator = "new", public_key = "{new.node_key.hex()}"'
    await network.start(*LIVE)
    party = f'id = "new", role = "validator", public_key = "{new.party_key.hex()}"'
    assert (await network.submit("sbp", operation_of("PARTY_REGISTER", party))).ok
    await network.start("new")
    return network


async def list_candidate(network, names=LIVE) -> None:
    for name in names:
        with (network.root / name / "peers.toml").open("a") as peers:
            peers.write((network.root / "new/observer.toml").read_text())
    await trio.sleep(6)


async def ask_for_seat(network, submit, *more: str) -> tuple[int, str]:
    signers = [f"--cosigner={network.root / name}" for name in ("v1", "v2", "new")]
    words = "VALIDATOR_UPDATE", "--body", network.admission, *signers, *more
    return await submit(network.root / "v0", *words)


def health(network, name: str) -> str:
    return Monitor(network.services[name])._page(b"/health")[2]


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
async def test_a_listed_candidate_catches_up_without_restarts_and_then_votes(
    network, autojump_clock, submit
) -> None:
    assert await network.heights() == [0, 1, 1, 1]
    await list_candidate(network)
    assert await network.heights(0) == [1, 1, 1, 1]
    assert "\nobserver new is current at height 1\nrelease " in health(network, "v0")
    assert health_problems(network.services["new"]) == ["it is not in the validator set"]
    code, output = await ask_for_seat(network, submit)
    assert (code, "Warning" in output) == (0, False)
    await trio.sleep(3)
    assert health_problems(network.services["new"]) == []
    assert "observer" not in health(network, "v0")
    assert (await network.pay()).ok  # the quorum is now four
    # The candidate has stayed connected, and yet its address has reached the parties.
    assert network.folders["dealer-a"].read_members().addresses == {"new": "localhost:7010"}
    assert broken(judged(network.root)) == []


async def test_a_candidate_that_is_struck_from_the_list_gets_no_blocks_and_owes_none(
    network, autojump_clock, logged
) -> None:
    files = [network.root / name / "peers.toml" for name in LIVE]
    before = files[0].read_text()
    await list_candidate(network)
    await network.stop(*LIVE)
    for name in LIVE:
        network.folders[name] = Folder(network.root / name)
    await network.start(*LIVE)
    for file in files:
        file.write_text("[[peers")
    await network.pay()
    assert await network.heights() == [2, 2, 2, 2]
    assert logged.getvalue().count("peers-unreadable") == len(LIVE)
    for file in files:
        file.write_text(before)
    await trio.sleep(2)
    await network.pay()
    assert await network.heights(OVERDUE_S) == [2, 3, 3, 3]
    result = judged(network.root)
    assert (broken(result), result.end.standing) == ([], {"new": "not admitted"})


WARNINGS = {
    "unlisted": "new is not current (it doesn't follow v0, v1, v2; no answer came from v3)",
    "stopped": "new is not current (it doesn't follow v0, v1, v2; no answer came from v3)",
    "partly listed": "new is not current (it doesn't follow v1, v2; no answer came from v3)",
    "lagging": "new is not current (at height 0, it lags behind v0, v1, v2; no answer came from",
    "earlier release": "it is unknown whether new is current (an earlier release runs on v1, v2;",
}


@pytest.mark.parametrize("state", WARNINGS)
async def test_submit_warns_of_a_seat_whose_node_is_not_known_to_be_current_and_sends_it(
    network, autojump_clock, submit, state: str
) -> None:
    if state == "lagging":
        for name in LIVE:
            network.services[name]._may_get = lambda peer, message: (
                peer != "new" or not isinstance(message, CertifiedBatch)
            )
    await list_candidate(network, {"unlisted": (), "partly listed": ["v0"]}.get(state, LIVE))
    if state == "stopped":
        await network.stop("new")
    for name in ("v1", "v2") if state == "earlier release" else ():
        network.services[name].gate.own_followers = lambda: None
    code, output = await ask_for_seat(network, submit, "--json", "--timeout=2s")
    result, end = json.JSONDecoder().raw_decode(output)
    assert (code, result["code"]) == (0, "OK")
    assert f"Warning: {WARNINGS[state]}" in " ".join(output[end:].split())


async def test_submit_warns_of_another_key_in_time_for_the_operator_to_send_nothing(
    network, autojump_clock
) -> None:
    await list_candidate(network)
    folder, warnings = network.folders["v0"], []
    body = f'change = "add", validator = "new", public_key = "{folder.peers["v3"].hex()}"'
    with OperatorClient.opened(folder, client_role(folder, ())) as client:
        client.on_warning = warnings.append
        with trio.move_on_after(ASK_S + WARNING_S - 1):
            await client.serve(operation_of("VALIDATOR_UPDATE", body), (), 30 * 10**6)
    assert "new is not current (it has another key at v0, v1, v2;" in warnings[0]
    assert await network.heights() == [1, 1, 1, 1]
