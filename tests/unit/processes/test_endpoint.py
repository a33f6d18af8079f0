"""Unknown peers, invalid frames, floods and slow readers affect only their own connection."""

import struct
from functools import partial
from types import SimpleNamespace

import msgspec
import pytest
import trio
import trio.testing

from chainsim.processes import endpoint as module
from chainsim.processes.certificates import Identity
from chainsim.processes.deployed.folder import MEMBERS, Folder, Members
from chainsim.processes.deployed.members import members_toml
from chainsim.processes.deployed.submit import client_role
from chainsim.processes.endpoint import HANDSHAKE_S, HANDSHAKES, STALLED_S, Endpoint, SendQueue
from chainsim.processes.frames import Frames, InvalidFrame, frame
from chainsim.processes.gate import Gate
from consensus.crypto import Ed25519Scheme
from consensus.encoding import encode
from consensus.messages import Request
from tests.unit.processes.network import VALIDATORS, Network

STRANGER = Ed25519Scheme().signer(b"s" * 32)
REQUEST = encode(Request(b"", 0, "dealer-b", 1, b"", b""))


async def connect_peer(network, signer=None, name="dealer-b", wanted="v0", **how) -> Endpoint:
    """Connects a peer to v0 that reads only its first message."""
    role = client_role(network.folders["dealer-b"], ())
    gate = Gate(role.node, role.spec, role.peers, lambda: 0)
    identity = Identity(name, [signer] if signer else role.signers)
    endpoint = Endpoint(identity, gate, lambda *_: trio.sleep_forever(), lambda *_: None)
    if how:  # it doesn't give up first
        endpoint._watchdog = lambda _: trio.sleep_forever()
    network.nursery.start_soon(endpoint.call, wanted, partial(network.connect, "v0", **how))
    await trio.sleep(0.01)
    return endpoint


@pytest.fixture
async def network(tmp_path, nursery, autojump_clock, monkeypatch) -> Network:
    return Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, tls=True)


@pytest.fixture
async def v0(network):
    """The primary of a network that needs it for a quorum."""
    await network.start("v0", "v1", "v2")
    return network.services["v0"]


@pytest.mark.slow
@pytest.mark.parametrize("how", ["own name", "a member's name", "a member's public key"])
async def test_a_peer_without_an_admitted_key_is_refused(
    network, autojump_clock, v0, how: str
) -> None:
    signer = STRANGER
    if how.endswith("key"):
        signer = SimpleNamespace(public_key=v0.folder.peers["v1"], sign=STRANGER.sign)
    stranger = await connect_peer(network, signer, "somebody" if how == "own name" else "v1")
    stranger.send("v0", "request", REQUEST)
    await trio.sleep(10)
    assert 1 < v0.endpoint.refused["stranger"] < 20, "it waits longer from call to call"
    assert "request" not in v0.traffic.delivered
    assert (await network.pay()).code == "OK"


@pytest.mark.slow
async def test_a_forged_epoch_proof_does_not_admit_its_keys(network, autojump_clock, v0) -> None:
    for _ in range(2):
        await network.pay()
    await trio.sleep(1)
    (stable,) = v0.validator.full.states_since(0)
    replace = msgspec.structs.replace
    members = tuple(replace(m, public_key=STRANGER.public_key) for m in stable.state.members)
    forged = replace(stable, state=replace(stable.state, epoch=1, members=members))
    stranger = await connect_peer(network, STRANGER, "v3")
    stranger._gate._ends = lambda _: (forged,)
    await trio.sleep(3)
    assert sorted(v0.endpoint.connected) == ["v1", "v2"]


@pytest.mark.slow
async def test_a_connection_answered_by_the_wrong_node_is_refused(
    network, autojump_clock, v0, logged
) -> None:
    assert not (await connect_peer(network, wanted="v1")).connected
    assert "connected to v1, but v0 answered" in logged.getvalue()


@pytest.mark.slow
async def test_a_connection_without_tls_is_refused(network, autojump_clock, v0) -> None:
    await (await network.connect("v0")).send_all(b"GET / HTTP/1.1\r\n\r\n")
    assert (await network.pay()).code == "OK"
    assert v0.endpoint.refused == {"tls": 1}


@pytest.mark.slow
@pytest.mark.parametrize("size", [8, (1 << 23) + 1], ids=["nonsense", "too long"])
async def test_an_invalid_frame_closes_only_its_connection(
    network, autojump_clock, v0, size: int
) -> None:
    peer = await connect_peer(network)
    peer.send("v0", "request", b"x" * size)
    await trio.sleep(1)
    peer.send("v0", "request", REQUEST)
    await trio.sleep(1)
    assert (v0.endpoint.refused, v0.traffic.delivered["request"]) == ({"wrong-frame": 1}, 1)
    assert (await network.pay()).code == "OK"


@pytest.mark.slow
async def test_a_thousand_idle_connections_do_not_block_a_client(
    network, autojump_clock, v0, logged
) -> None:
    for _ in range(1000):
        await network.connect("v0")
    await trio.sleep(0.1)
    assert v0.endpoint.refused["too-slow"] == 1000 - HANDSHAKES - len(v0.folder.peers)
    assert (await network.pay()).latency_us < 500_000
    await trio.sleep(HANDSHAKE_S)
    assert v0.endpoint.refused["too-slow"] == 1000
    assert logged.getvalue().count("connection-refused") <= 30


@pytest.mark.slow
async def test_a_flood_of_one_peer_delays_no_other(network, autojump_clock, v0) -> None:
    flooder = await connect_peer(network)
    request = msgspec.msgpack.decode(REQUEST)
    for number in range(20_000):
        flooder.send("v0", "request", msgspec.msgpack.encode(request | {"number": number}))
    assert (await network.pay()).latency_us < 500_000
    assert v0.traffic.delivered["request"] > 10_000


@pytest.mark.slow
async def test_a_peer_that_reads_nothing_costs_bounded_memory(
    network, autojump_clock, v0, monkeypatch
) -> None:
    monkeypatch.setattr(module, "MAX_WAITING_BYTES", 100_000)
    await connect_peer(
        network, pair=trio.testing.lockstep_stream_pair
    )  # holds nothing that is unread
    for number in range(1000):
        v0.endpoint.send("dealer-b", "commit", number.to_bytes(3000))
        await trio.sleep(0.001)
    assert v0.traffic.causes["overflow"] > 950
    assert (await network.pay()).code == "OK"
    await trio.sleep(STALLED_S + 2 * module.IDLE_S)
    assert v0.endpoint.refused == {"too-slow": 1}


@pytest.mark.slow
async def test_an_idle_connection_stays_open(network, autojump_clock, logged) -> None:
    await network.start("v0")
    await connect_peer(network)
    await trio.sleep(2 * STALLED_S)
    assert logged.getvalue().count("peer-connected") == 2


@pytest.mark.parametrize("offset", range(4))
async def test_cancelled_send_task_leaves_queued_messages_to_the_task_that_replaces_it(
    autojump_clock, nursery, offset: int
) -> None:
    queue, sent, old = SendQueue(lambda *_: None), [], trio.CancelScope()

    async def send(scope: trio.CancelScope) -> None:
        with scope:
            while True:
                sent.extend(Frames(1).feed(await queue.take()))
                await trio.lowlevel.cancel_shielded_checkpoint()  # the write completes

    nursery.start_soon(send, old)
    await trio.sleep(1)
    for payload in b"abcdefghijklmnop":  # trio runs the two senders in random order
        queue.put("commit", bytes([payload]))
        for _ in range(offset):
            await trio.lowlevel.checkpoint()
        old.cancel()
        nursery.start_soon(send, old := trio.CancelScope())
        await trio.sleep(1)
        queue.put("commit", b"!")
        await trio.sleep(1)
        assert sent[-2:] == [bytes([payload]), b"!"]


@pytest.mark.slow
async def test_an_address_that_the_system_cannot_encode_is_only_unreachable(
    network, autojump_clock, v0, logged
) -> None:
    async def connect() -> None:
        "127.0..1".encode("idna")  # as getaddrinfo does

    with trio.move_on_after(1):
        await v0.endpoint.call("v3", connect)
    assert "peer-unreachable peer=v3" in logged.getvalue()


@pytest.mark.slow
async def test_a_mistyped_address_of_a_member_stops_no_other_node(
    network, autojump_clock, v0, logged
) -> None:
    """An earlier release accepted and stored it."""
    stored = members_toml(Members(0, VALIDATORS, {"new": "[127.0..1]:7400"}))
    (network.root / "dealer-a" / MEMBERS).write_bytes(stored)
    network.folders["dealer-a"] = Folder(network.root / "dealer-a")
    assert (await network.pay()).ok
    assert "peer-unreachable peer=new" in logged.getvalue()


async def test_a_full_send_queue_drops_the_oldest_votes_before_any_reply(monkeypatch) -> None:
    monkeypatch.setattr(module, "MAX_WAITING_BYTES", 15)
    lost = []
    queue = SendQueue(lambda *what: lost.append(what))
    for kind in ("reply", "prepare", "commit", "status"):
        queue.put(kind, kind[:1].encode())
    assert lost == [("prepare", "overflow")]
    assert Frames(1).feed(await queue.take()) == [b"c", b"s", b"r"]


async def test_a_send_queue_holds_one_copy_of_a_message_until_it_is_taken() -> None:
    lost = []
    queue = SendQueue(lambda *what: lost.append(what))
    for payload in (b"a", b"b", b"a"):
        queue.put("commit", payload)
    assert lost == [("commit", "coalesced")]
    assert Frames(1).feed(await queue.take()) == [b"a", b"b"]
    queue.put("commit", b"a")
    assert Frames(1).feed(await queue.take()) == [b"a"]


async def test_vote_overtakes_queued_requests_except_for_one_small_chunk() -> None:
    queue = SendQueue(lambda *_: None)
    for number in range(100):
        queue.put("request", number.to_bytes(300))
    assert len(await queue.take()) < module.REQUESTS_CHUNK + 400
    queue.put("commit", b"c")
    assert Frames(300).feed(await queue.take())[0] == b"c"


def test_frames_are_reassembled_from_chunks_of_any_size() -> None:
    sent = [b"", b"a", b"b" * 1000]
    stream = b"".join(map(frame, sent))
    for size in (1, 3, 4, 5, 999, len(stream)):
        frames = Frames(1000)
        pieces = [stream[start : start + size] for start in range(0, len(stream), size)]
        assert [payload for piece in pieces for payload in frames.feed(piece)] == sent


def test_an_oversized_frame_is_refused_from_its_length_prefix() -> None:
    with pytest.raises(InvalidFrame, match="1,001 bytes"):
        Frames(1000).feed(struct.pack(">I", 1001))
