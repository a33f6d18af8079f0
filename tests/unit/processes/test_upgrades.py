"""Upgrades of the rules in a network whose nodes run different releases."""

from pathlib import Path

import pytest
import trio
from msgspec.structs import replace

from chainsim.processes.deployed.collect import Collection
from chainsim.processes.deployed.folder import Unusable
from chainsim.processes.deployed.intents import Order
from chainsim.processes.deployed.service import Service, validator_role
from chainsim.processes.deployed.shared_client import connected
from chainsim.processes.deployed.submit import OperatorClient, client_role, operation_of
from chainsim.processes.gate import Release
from chainsim.report.wording.outcome.verdict import headline
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.trace.recorder import Recorder
from nodes.ledger import request_execution
from nodes.ledger.execution import Ledger
from nodes.ledger.request_checks import unknown_rules
from nodes.ledger.transactions import RulesUpgrade, Transaction
from nodes.ledger.versions import LATEST_RULES
from tests.stored.deployment import http_get
from tests.unit.cli.printed import told
from tests.unit.processes.network import SCENARIO, VALIDATORS, Network
from tests.unit.processes.operations import cash, payment

pytestmark = pytest.mark.slow

BEFORE = SCENARIO.replace('"cash"', f'"cash", rules_version = {LATEST_RULES - 1}')
UPGRADE = operation_of("RULES_UPGRADE", f"version = {LATEST_RULES}")
LATER_UPGRADE = Transaction(RulesUpgrade(version=LATEST_RULES + 1)).encode()


@pytest.fixture
async def network(tmp_path: Path, nursery, autojump_clock, monkeypatch) -> Network:
    return Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, BEFORE)


async def send(network: Network, orders: list[Order], *without: str) -> list[str | None]:
    folders = network.folders
    role = client_role(folders["v0"], [folders["v1"], folders["v2"]])
    with OperatorClient.opened(folders["v0"], role) as client:
        client.without = without
        await client.serve(orders, ("v1", "v2"), 30_000_000)
    return [it.code for it in client.results]


async def test_file_with_an_upgrade_is_not_sent_until_a_stale_validator_has_restarted(
    network: Network, autojump_clock
) -> None:
    await network.start()
    gate = network.services["v3"].gate
    greeting = gate.greeting
    gate.greeting = lambda *given: replace(greeting(*given), release=None)  # as in 0.4.0
    orders = [Order(operation_of("NOOP", ""), "first"), Order(UPGRADE, "second")]
    with pytest.raises(Unusable, match=r"chain\.\nv3 runs release 0\.4\.0[^\n]*$"):
        await send(network, orders, "v3")
    assert await network.heights(0.1) == [0] * 4
    await network.stop("v3")
    await network.start("v3")
    assert await send(network, orders) == ["OK", "OK"]
    page = await http_get(network.services["v3"], "/health")
    assert f"up to version {LATEST_RULES}; version {LATEST_RULES} is in force\n" in page
    assert "chainsim_rules_supported" in await http_get(network.services["v3"], "/metrics")


async def test_upgrade_goes_without_a_validator_that_is_down_only_if_a_quorum_answers(
    network: Network,
    autojump_clock,
) -> None:
    await network.start("v0", "v1")
    with pytest.raises(Unusable, match="A quorum of 3 validators must answer, but 2 did"):
        await send(network, [Order(UPGRADE)], "v2", "v3")
    await network.start("v2")
    with pytest.raises(Unusable, match=r"v3 can't be asked .* --without v3"):
        await send(network, [Order(UPGRADE)])
    assert await send(network, [Order(UPGRADE)], "v3") == ["OK"]


async def run_until_it_stops(network: Network, name: str) -> None:
    """Runs a validator, which must stop at the unknown rules."""
    folder = network.folders[name]
    stops = pytest.RaisesExc(Unusable, match="Install a release of chainsim that supports version")
    with (
        pytest.RaisesGroup(stops, flatten_subgroups=True),
        Service.opened(folder, validator_role(folder)) as service,
        trio.fail_after(30),
    ):
        async with trio.open_nursery() as life:
            service.start(life)


async def test_node_stops_at_an_upgrade_to_unknown_rules_only_if_a_quorum_signed_it(
    network: Network,
    autojump_clock,
) -> None:
    await network.start("v0", "v1", "v2")
    for service in network.services.values():
        service.validator.ledger._is_deployed = False  # they stand for a later release
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_until_it_stops, network, "v3")
        assert (await network.submit("v0", LATER_UPGRADE, "v1")).code == "E_SCHEMA"
        await trio.sleep(3)
        assert nursery.child_tasks
        await network.submit("v0", LATER_UPGRADE, "v1", "v2")
    await run_until_it_stops(network, "v3")  # again, as it catches up


async def test_node_stops_at_a_fetched_or_stored_state_with_unknown_rules(
    network: Network, autojump_clock, monkeypatch
) -> None:
    await network.start("v0", "v1", "v2")
    assert await send(network, [Order(UPGRADE)], "v3") == ["OK"]
    for _ in range(5):
        await network.pay()
    assert await network.heights() == [6] * 3
    for service in network.services.values():
        service.validator.chain.forget_below(6, needed=6)  # so that v3 must fetch the state
    monkeypatch.setattr(unknown_rules, "LATEST_RULES", LATEST_RULES - 1)
    await run_until_it_stops(network, "v3")
    await network.stop("v2")
    await run_until_it_stops(network, "v2")


async def split(network: Network, monkeypatch, stale: tuple[str, ...], payments: int) -> None:
    """Upgrades while the ``stale`` validators refuse that as 0.4.0 does, then restarts them."""

    def as_earlier_release(ledger: Ledger) -> None:
        def execute_block(*block):
            with monkeypatch.context() as patch:
                patch.setattr(request_execution, "_authorised_upgrade", lambda *_: None)
                return Ledger.execute_block(ledger, *block)

        ledger.execute_block = execute_block

    with monkeypatch.context() as patch:
        patch.setattr("chainsim.processes.deployed.archiving.RELEASE", Release("", 0))
        await network.start()
    for name in stale:
        as_earlier_release(network.services[name].validator.ledger)
    await send(network, [Order(UPGRADE)])
    for _ in range(payments):
        await network.pay()
    assert len({it.validator.chain.tip_hash for it in network.services.values()}) == 2 or (
        network.services["v3"].validator.halted
    )
    for name in stale:
        await network.stop(name)
        await network.start(name)


@pytest.mark.parametrize(
    ("stale", "payments", "protocol"),
    [(1, 0, "pbft"), (1, 2, "pbft"), (2, 3, "pbft"), (2, 3, "qbft")],
)
async def test_validators_that_missed_an_upgrade_repair_their_disks_and_vote_again(
    tmp_path, nursery, autojump_clock, monkeypatch, stale: int, payments: int, protocol: str
) -> None:
    """With two payments v3 is muted at a checkpoint; with three the window is full."""
    scenario = BEFORE.replace("window = 4", f'window = 4, protocol = "{protocol}"')
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    await split(network, monkeypatch, VALIDATORS[-stale:], payments)
    await network.heights(10)
    await network.stop("v0", "v3")
    await network.start("v3")
    assert not network.services["v3"].validator.repair.heights
    for _ in range(2):
        assert (await network.pay()).ok
    await network.heights()
    nodes = [it.validator for it in network.services.values()]
    assert {(it.chain.tip_hash, it.ledger.rules_version) for it in nodes} == {
        (nodes[0].chain.tip_hash, LATEST_RULES)
    }
    archives = [it.archive for it in network.services.values()]
    assert [it.get(1).receipts[0].code for it in archives] == ["OK"] * 3


@pytest.mark.parametrize("stale", ["v0", "v3"])
async def test_collect_says_that_a_repaired_split_has_ended_and_follows_the_lasting_blocks(
    network: Network, autojump_clock, monkeypatch, stale: str
) -> None:
    """Of simultaneous executions, the merged trace would have that of v0 first."""
    await split(network, monkeypatch, (stale,), 0)
    assert (await network.pay()).ok
    await network.heights()
    await network.stop(*VALIDATORS)
    found = Collection([network.root], 100_000)
    result = found.play(found.scenario, Recorder).result
    summary = summarise(found.scenario, result, 0)
    assert (summary.exit_code, result.chain[0].receipts[0].code) == (3, "OK")
    replaced = f"{stale} executed block 1 differently, and has since replaced it"
    assert headline(summary)[-1].endswith(f"{replaced}; all honest validators now hold one ledger")
    assert f"{replaced}; all honest validators now hold one ledger" in told(summary)
    assert "two ledgers" not in told(summary)
    assert "were lost" not in told(summary)
    assert "No money was misplaced" in told(summary)


# Old version: these networks are upgraded, or refuse what needs an upgrade.
async def test_refusal_of_an_earlier_call_asks_for_a_new_reference_and_not_for_an_upgrade(
    tmp_path, nursery, autojump_clock, monkeypatch, submit
) -> None:
    scenario = SCENARIO.replace('"cash"', '"market", rules_version = 3')
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    await network.start()
    ministry, body = network.root / "mof", 'id = "mof/new", owner = "mof"'
    opening = "ACCOUNT_OPEN", "--body", body, "--reference"
    assert "first send RULES_UPGRADE" in (await submit(ministry, *opening, "one"))[1]
    assert await send(network, [Order(UPGRADE)]) == ["OK"]
    for words in ((), (*opening, "one")):
        code, text = await submit(ministry, *words)
        assert (code, "RULES_UPGRADE" in text) == (1, False)
        assert "is the result of an earlier call; a new reference sends it again" in text
    assert (await submit(ministry, *opening, "two"))[0] == 0


async def test_stored_block_that_differs_without_an_upgrade_stops_the_node_with_a_remedy(
    network: Network, autojump_clock, monkeypatch
) -> None:
    await network.start()
    await network.pay()
    await network.stop(*VALIDATORS)
    monkeypatch.setattr(request_execution, "decode_under", lambda *_: None)
    folder = network.folders["v3"]
    with (
        Service.opened(folder, validator_role(folder)) as service,
        pytest.raises(Unusable, match=r"block 1 on the disk differs .* --new-key"),
    ):
        service.boot(0)


def claim_release(client: OperatorClient, release: Release | None) -> None:
    greeting = client.gate.greeting
    client.gate.greeting = lambda *given: replace(greeting(*given), release=release)


@pytest.mark.parametrize(
    ("release", "code"),
    [(Release("0.19.0", 12), "OK"), (Release("0.18.0", 11), None), (None, None)],
)
async def test_client_that_could_not_read_its_result_is_refused_before_it_sends(
    network: Network, autojump_clock, logged, release: Release | None, code: str | None
) -> None:
    await network.start()
    folder = network.folders["dealer-a"]
    with OperatorClient.opened(folder, client_role(folder, ())) as client:
        claim_release(client, release)
        await client.serve([payment(network, "r")], (), 3_000_000)
    assert (client.result.code, client.result.number is None) == (code, code is None)
    assert ("client-outdated" in logged.getvalue()) == (code is None)
    assert (await network.pay()).ok, "the party is admitted once it has upgraded"


async def test_old_client_that_is_connected_during_the_upgrade_pays_only_once_it_is_upgraded(
    tmp_path: Path, nursery, autojump_clock, monkeypatch
) -> None:
    scenario = SCENARIO.replace('"cash"', '"cash", rules_version = 11')
    network = Network(tmp_path / "other", nursery, autojump_clock, monkeypatch, scenario)
    await network.start()
    opening = cash(network)
    async with connected(network.folders["dealer-a"]) as client:
        claim_release(client, Release("0.18.0", 11))
        [before] = await client.send([payment(network, "before")], (), 3_000_000)
        assert await send(network, [Order(UPGRADE)]) == ["OK"]
        [after] = await client.send([payment(network, "after")], (), 10_000_000)
    assert (before.code, after.code, opening - cash(network)) == ("OK", None, 100)
    assert (await network.submit("dealer-a", None)).ok
    assert opening - cash(network) == 200
