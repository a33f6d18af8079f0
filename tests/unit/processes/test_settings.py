"""Operators change a deployed network's consensus settings, and grow a network of one or two."""

import json

import pytest
import trio

from chainsim.processes.deployed.diagnosis import checked_records
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.join import join
from chainsim.processes.deployed.monitoring import Monitor, health_problems
from chainsim.processes.deployed.orders import operation_of, order_of
from chainsim.processes.recovery.definition import recover
from chainsim.processes.recovery.move import apply
from chainsim.results.figures.highlights.collect import highlights_of
from consensus.settings import EpochSettings, Settings
from nodes.ledger.transactions import decode
from tests.unit.processes.network import SCENARIO, VALIDATORS, Network
from tests.unit.processes.operations import broken, destroy, judged

pytestmark = pytest.mark.slow

BODY = 'request_timeout = "700ms", leaders = ["v2", "v1"]'


def scenario_with(consensus: str) -> str:
    return SCENARIO.replace("window = 4", f"window = 4, {consensus}")


async def configure(network: Network, body: str) -> None:
    order = order_of(Folder(network.root / "v0"), "SETTINGS_UPDATE", body)
    assert (await network.submit("v0", order.operation, "v1", "v2")).ok


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (BODY, Settings(request_timeout_us=700_000, leaders=("v2", "v1"))),
        ('leaders = "all"', Settings(leaders=())),
        ('leaders = "v3,all:validators"', Settings(leaders=("v3", "v0", "v1", "v2"))),
        (
            '{"settings": {"leaders": [], "request_timeout_us": 500000}}',
            Settings(leaders=(), request_timeout_us=500_000),
        ),
    ],
)
async def test_a_body_is_read_like_the_verb_or_an_export(network, autojump_clock, body, expected):
    order = order_of(network.folders["v0"], "SETTINGS_UPDATE", body)
    assert (decode(order.operation).body.settings, order.warnings) == (expected, ())


@pytest.mark.parametrize(
    ("body", "place"),
    [
        ("", "expected one of"),
        ("request_timeout = 5", "request_timeout: "),
        ('request_timeout = "0s"', "request_timeout: "),
        ('request_timeout = "1m"', "max_view_timeout"),
        ('block_interval = "10us"', "no block could undo"),
        ('leaders = ["v9"]', r"leaders\[0\]: "),
        ("window = 8", "window: "),
    ],
)
async def test_a_wrong_or_locking_value_is_refused_before_it_is_sent(
    tmp_path, nursery, autojump_clock, monkeypatch, body, place
):
    limits = 'protocol = "qbft", max_view_timeout = "9s", qbft.max_build_percent = 75'
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario_with(limits))
    with pytest.raises(Unusable, match=place):
        order_of(network.folders["v0"], "SETTINGS_UPDATE", body)


@pytest.mark.parametrize(
    ("name", "limit_s"),
    [("block_interval", 60), ("request_timeout", 600), ("view_change_timeout", 600)],
)
async def test_raising_a_duration_above_its_limit_must_be_confirmed(
    network, autojump_clock, name, limit_s
):
    def sent_s(body: str) -> int:
        order = order_of(Folder(network.root / "v0"), "SETTINGS_UPDATE", body)
        return getattr(decode(order.operation).body.settings, f"{name}_us") // 10**6

    assert sent_s(f'{name} = "{limit_s}s"') == limit_s
    exported = json.dumps({"settings": {f"{name}_us": limit_s * 10**6 + 1}})
    for body in (f'{name} = "{limit_s + 1}s"', f'{name} = "10y", confirmed = false', exported):
        with pytest.raises(Unusable, match=f"{name}: .* add confirmed = true"):
            sent_s(body)
    await network.start()
    await configure(network, f'{name} = "1h", confirmed = true')
    await trio.sleep(3)
    assert sent_s(f'{name} = "30m"') == 1800, "lowering needs no confirmation"


@pytest.mark.parametrize(
    ("body", "overdue_s"), [('block_interval = "10y"', 600), ('block_interval = "50s"', None)]
)
async def test_health_fails_only_once_a_request_is_overdue(
    tmp_path, nursery, autojump_clock, monkeypatch, body, overdue_s
):
    alone = SCENARIO.replace("validators = 4", "validators = 1")
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, alone)
    await network.start("v0")
    order = order_of(network.folders["v0"], "SETTINGS_UPDATE", f"{body}, confirmed = true")
    assert (await network.submit("v0", order.operation)).ok
    await trio.sleep(3)
    while (await network.pay(wait_s=1)).ok:
        pass
    await trio.sleep((overdue_s or 45) - 5)
    assert health_problems(network.services["v0"]) == []
    await trio.sleep(10)
    overdue = ["a request has waited for 10 min"] if overdue_s else []
    assert health_problems(network.services["v0"]) == overdue


async def test_health_fails_after_several_time_outs_and_recovers(network, autojump_clock):
    await network.start()
    await network.kill("v2", "v3")
    await network.pay(wait_s=5)

    def is_overdue() -> bool:
        return any("has waited" in problem for problem in health_problems(network.services["v0"]))

    assert not is_overdue()
    await trio.sleep(5)
    assert is_overdue()
    await network.start("v2", "v3")
    assert ((await network.submit("dealer-a", None)).ok, await network.heights()) == (True, [1] * 4)
    assert not is_overdue()


async def test_collect_counts_the_requests_around_a_change_if_it_has_them(network, autojump_clock):
    await network.start()
    await network.pay()
    await configure(network, 'request_timeout = "5s"')
    await trio.sleep(3)
    for _ in range(3):
        await network.pay()
    await network.stop(*VALIDATORS)
    [change] = highlights_of(judged(network.root)).settings_changes
    assert (change.before.waits.requests, change.after.waits.requests) == (2, 3)
    nodes = (network.root / name for name in VALIDATORS)
    [change] = highlights_of(judged(*nodes)).settings_changes
    assert (change.at_us > 0, change.after) == (True, None)


async def test_cosigners_see_durations_and_the_change_shows_in_health(
    network, autojump_clock, submit, tmp_path
):
    await network.start()
    root, request = network.root, str(tmp_path / "change.json")
    body = 'request_timeout = "700ms", leaders = ["v2"]'
    _, written = await submit(root / "v0", "SETTINGS_UPDATE", "--body", body, "--request", request)
    assert "only v2 may lead" in " ".join(written.split())
    for name in ("v1", "v2"):
        _, shown = await submit(root / name, "--sign", request, "--yes")
        assert "leaders [v2] request_timeout 700ms" in " ".join(shown.split())
    code, sent = await submit(root / "v0", "--send", request)
    assert (code, "leaders = [v2], request_timeout = 700ms" in sent) == (0, True)
    await trio.sleep(3)
    health = Monitor(network.services["v3"])._page(b"/health")[2]
    assert "\nin epoch 1, leaders = [v2], request_timeout = 700ms\n" in health
    expected = EpochSettings(leaders=("v2",), request_timeout_us=700_000)
    assert network.folders["v3"].committee.settings == expected
    await network.stop(*VALIDATORS)
    assert broken(judged(root)) == []


@pytest.mark.diagonal
@pytest.mark.parametrize("is_in_force", [True, False])
@pytest.mark.parametrize(("leaders", "listed"), [('["v2", "v1"]', ("v2", "v1")), ('"all"', ())])
async def test_a_successor_network_begins_with_the_changed_settings(
    tmp_path, nursery, autojump_clock, monkeypatch, is_in_force, leaders, listed
):
    root, first = tmp_path / "net", scenario_with('leaders = ["v0", "v3"]')
    first = first.replace("window = 4", "window = 8")
    old = Network(root, nursery, autojump_clock, monkeypatch, first)
    await old.start()
    nursery.start_soon(configure, old, f'request_timeout = "700ms", leaders = {leaders}')
    while old.services["v0"].validator.ledger.height < 1:
        await trio.sleep(0.001)
    if not is_in_force:
        await old.kill("v2", "v3")  # the rest can't decide the epoch's last blocks
    await trio.sleep(3)
    assert old.services["v0"].validator.committee.epoch == is_in_force
    await old.kill(*old.services)
    definition = recover(destroy(root), tmp_path)
    for path in root.iterdir():
        apply(definition, path)
    new = Network(root, nursery, autojump_clock, monkeypatch)
    for folder in new.folders.values():
        assert folder.spec.parameters.request_timeout_us == 700_000
        assert folder.spec.genesis.committee.listed_leaders == listed
    await new.start()
    assert (await new.pay()).ok


@pytest.mark.parametrize(("protocol", "other"), [("pbft", "qbft"), ("qbft", "pbft")])
async def test_an_edited_protocol_is_noticed_although_pbft_names_a_proposer(
    tmp_path, nursery, autojump_clock, monkeypatch, protocol, other
):
    root, scenario = tmp_path / "net", scenario_with(f'protocol = "{protocol}"')
    network = Network(root, nursery, autojump_clock, monkeypatch, scenario)
    await network.start()
    await configure(network, BODY)
    await trio.sleep(3)
    await network.stop("v3")
    blocks = checked_records(network.folders["v3"])[1]
    assert any(it.batch.proposer for it in blocks if hasattr(it, "batch"))
    (root / "v3/data/v3/log").unlink()  # so that only the blocks can tell
    file = root / "v3/scenario.toml"
    file.write_text(file.read_text().replace(f'protocol = "{protocol}"', f'protocol = "{other}"'))
    with pytest.raises(Unusable, match=f'was written by "{protocol}"'):
        checked_records(Folder(root / "v3"))


@pytest.mark.parametrize(("count", "protocol"), [(1, "pbft"), (2, "qbft")])
async def test_a_network_of_one_or_two_validators_grows(
    tmp_path, nursery, autojump_clock, monkeypatch, submit, count, protocol
):
    root, first = tmp_path / "net", VALIDATORS[:count]
    scenario = scenario_with(f'protocol = "{protocol}"').replace("tors = 4", f"tors = {count}")
    network = Network(root, nursery, autojump_clock, monkeypatch, scenario)
    ports = {7000: "v0", 7001: "v1", 7010: "new"}
    monkeypatch.setattr(trio, "open_tcp_stream", lambda _, port: network.connect(ports[port]))
    new = join(root / "v0", "new", root, ["localhost"], 7010)
    network.folders["new"] = Folder(new.path)
    for name in first:
        with (root / name / "peers.toml").open("a") as peers:
            peers.write((root / "new/observer.toml").read_text())
    await network.start(*first, "new")
    party = f'id = "new", role = "validator", public_key = "{new.party_key.hex()}"'
    assert (await network.submit("sbp", operation_of("PARTY_REGISTER", party))).ok
    await trio.sleep(6)
    body = json.dumps({"change": "add", "validator": "new", "public_key": new.node_key.hex()})
    signers = [f"--cosigner={root / name}" for name in (*first[1:], "new")]
    assert (await submit(root / "v0", "VALIDATOR_UPDATE", "--body", body, *signers))[0] == 0
    await trio.sleep(3)
    assert (await network.pay()).ok
    assert network.services["new"].validator.committee.ids == (*first, "new")
    assert len(set(await network.heights())) == 1
    assert broken(judged(root)) == []
