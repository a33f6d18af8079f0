"""Twins with names: ``Cluster.twin``, and the scenario files that name a twin.

A twin is a second copy of a validator with the same key (Bano et al., "Twins: BFT Systems Made
Robust", 2020).
"""

import tomllib

import pytest

import chainsim
from chainsim.explore.shrink.shrinker import shrink
from chainsim.runs.build import build
from chainsim.testing import CheckFailed, Cluster, NotReached, WrongUse, cluster
from scenarios.faults.byzantine import named_twins
from scenarios.loading.reading.saved_by import (
    migrate_saved_file,
    repeats_finds_of,
    with_release_header,
)
from scenarios.support.rng import Stream

PROTOCOLS = ["pbft", "qbft"]


def fork_with_two_twins(c: Cluster) -> tuple[str, str]:
    """Give each of two quorums its own copy of the leader, and its own request."""
    leader, backup = c.twin("r0"), c.twin("r1")
    c.partition(["r0", "r1", "r2"], [leader, backup, "r3"])
    c.submit("a", via="r0")
    c.submit("b", via=leader, client="dealer-b")
    c.run_until(lambda c: len(c.final) == 2)
    c.run_for("100ms")
    return leader, backup


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize("transport", ["datagram", "tcp"])
def test_two_twins_among_four_fork_the_ledger_and_are_the_culprits(protocol, transport):
    c = cluster(4, protocol=protocol, settings={"network.transport": transport})
    leader, backup = fork_with_two_twins(c)
    assert (leader, backup) == ("r0'", "r1'")
    assert c.history("r0") == c.history("r2") == ("a",)
    assert c.history(leader) == c.history("r3") == ("b",)
    assert c.chain(backup)[0].hash == c.chain("r3")[0].hash != c.chain("r1")[0].hash
    with pytest.raises(CheckFailed, match="fork"):
        c.check("agreement")
    assert c.result().fork.culprits == ("r0", "r1")
    assert c.reproduces()


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_one_twin_among_four_cannot_fork_the_ledger(protocol):
    c = cluster(4, protocol=protocol)
    twin = c.twin("r0")
    with c.partition(["r0", "r3"], [twin, "r1", "r2"]):
        c.submit("a", via="r0")
        c.submit("b", via=twin, client="dealer-b")
        c.run_for("1s")
        assert c.final == c.history(twin) == ("b",)
        assert c.history("r0") == c.history("r3") == ()
    c.settle()
    assert c.history("r3") == ("b", "a")
    c.check()
    assert c.result().fork is None


@pytest.mark.parametrize("seed", range(4))
def test_one_twin_under_random_partitions_and_crashes_raises_no_alarm(seed):
    draw = Stream(seed, "named twins")
    c = cluster(4, protocol=PROTOCOLS[seed % 2], seed=seed)
    original = draw.pick(c.nodes)
    twin = c.twin(original)
    names = (*c.nodes, twin)
    for label in "abc":
        c.partition(draw.sample(names, 2), optional=True)
        c.crash(draw.pick(names), optional=True)
        c.submit(label, via=draw.pick((None, original, twin)))
        c.run_for(draw.between(1, 700_000))
        c.heal()
    c.check()


def test_a_saved_fork_replays_with_the_same_digest_and_shrinks(tmp_path):
    c = cluster(4)
    c.delay("checkpoint", by="1ms", optional=True)  # it plays no part in the fork
    fork_with_two_twins(c)
    assert not c.result().ok
    c.save(tmp_path / "fork.toml")
    saved = chainsim.load(tmp_path / "fork.toml")
    assert build(saved).run().digest == c.digest
    shrunk = shrink(saved, "agreement").scenario
    assert named_twins(shrunk.faults) == ("r0'", "r1'")
    assert len(shrunk.faults) < len(saved.faults)


def test_a_file_names_a_twin_by_position_even_in_an_earlier_fault():
    faults = """[
        { kind = "isolate", nodes = ["v3", "v2'"], at = "0s", for = "1s" },
        { kind = "byzantine", nodes = ["v2", "v3"], behaviour = "twins", named = true, at = "1ms" },
    ]"""
    settings = {"faults": tomllib.loads(f"faults = {faults}")["faults"], "expect.safety": "ignore"}
    c = cluster(4, settings=settings)
    c.submit("a")
    c.run_for("500ms")
    assert c.heights == {"r0": 1, "r1": 1, "r2": 1, "r3": 0, "r2'": 0, "r3'": 1}


@pytest.mark.parametrize("victim", ["r3", "r3'"])
@pytest.mark.parametrize("fault", ["crash", "isolate"])
def test_a_fault_hits_only_the_copy_that_it_names(fault, victim):
    c = cluster(4)
    (other,) = {"r3", c.twin("r3")} - {victim}
    c.crash("r2")  # so that the quorum needs the other copy
    with c.fault(fault, node=victim):
        c.submit("a")
        c.run_until("executed", node=other)
        assert c.history(victim) == ()
    c.run_until(lambda c: c.history(victim) == ("a",))
    c.heal()
    c.check()
    assert c.reproduces()


def test_message_rules_and_rows_tell_the_copies_apart():
    c = cluster(4, messages=True)
    twin = c.twin("r3")
    c.drop("prepare", from_=twin)
    c.drop(lambda m: m.from_ == "r1" and m.to == twin, view=0, sequence=1)
    with c.hold("commit", to=twin):
        c.submit("a")
        c.run_until("final")
        c.run_for("50ms")
        assert (c.heights["r3"], c.heights[twin]) == (1, 0)
        assert c.replica(twin).log[1].phase == "prepared"
    c.run_until("executed", node=twin)
    prepares = {(m.from_, m.fate) for m in c.messages if m.type == "prepare" and m.to == "r0"}
    assert {("r3", "delivered"), (twin, "dropped")} <= prepares
    assert c.balance("dealer-a", node=twin) == c.balance("dealer-a", node="r3")
    assert c.waiting(twin) == ()
    assert twin not in c.nodes
    c.check("safety")
    assert c.reproduces()


def test_a_late_twin_starts_empty_and_catches_up():
    c = cluster(4)
    c.submit("a")
    c.settle()
    twin = c.twin("leader")
    assert (twin, c.heights[twin]) == ("r0'", 0)
    c.run_until("executed", node=twin)
    assert c.history(twin) == ("a",)
    assert c.reproduces()


def test_a_twin_restarts_from_its_own_disk():
    c = cluster(4)
    twin = c.twin("r3")
    c.submit("a")
    c.run_for("200ms")
    assert len(c.disk(twin).blocks) == 1
    c.crash(twin).heal()
    assert c.heights[twin] == 1
    c.crash(twin, mode="amnesia").heal()
    assert (c.heights["r3"], c.heights[twin]) == (1, 0)
    assert c.reproduces()


def test_a_twins_timer_fires_for_it_alone():
    c = cluster(4)
    twin = c.twin("r1")
    c.submit("a", via=twin)
    c.run_until(lambda c: "request" in c.timers(twin))
    c.fire(twin, "request")
    c.settle()
    assert (c.views["r1"], c.views[twin]) == (0, 1)
    c.check()


def test_a_twin_ends_with_its_fault_even_if_a_crash_of_it_ends_later():
    c = cluster(4)
    twin = c.twin("r3", for_="100ms", optional=True)
    c.crash(twin, for_="200ms")
    c.run_for("300ms")
    assert twin not in c.heights
    assert c.twin("r3", optional=True) in c.heights
    assert c.reproduces()


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda c: c.crash("r1'"), "no twin is named"),
        (lambda c: c.submit("a", via="r1'"), "no twin is named"),
        (lambda c: c.twin("r0"), "has a twin already"),
        (lambda c: c.twin("r0'"), "not a validator"),
        (lambda c: c.twin("dealer-a"), "not a validator"),
        (lambda c: c.twin("random:1"), "need the id"),
        (lambda c: c.twin("r1", groups=[["r2"], ["r3"]]), "with a partition"),
        (lambda c: c.fault("diverge", node="r0'"), "can't tell a twin"),
    ],
)
def test_a_wrong_use_of_twins_is_refused(call, message):
    c = cluster(4)
    c.twin("r0")
    with pytest.raises(WrongUse, match=message):
        call(c)


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize("slow", ["r3", "r3'"])
def test_settle_waits_for_each_copy(protocol, slow):
    c = cluster(4, protocol=protocol)
    c.twin("r3")
    c.fault("link", to=slow, latency="300ms")
    c.submit("a")
    c.settle()
    assert c.history(slow) == ("a",)


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_settle_waits_for_a_late_twin_and_says_where_it_stands(protocol):
    c = cluster(4, protocol=protocol)
    c.submit("a")
    c.settle()
    twin = c.twin("r3")
    with pytest.raises(NotReached, match="r3' at height 0"):
        c.settle(within="1us")
    c.settle()
    assert c.history(twin) == ("a",)


@pytest.mark.parametrize(
    "stop",
    [
        lambda c, twin: c.crash(twin),
        lambda c, twin: c.isolate(twin),
        lambda c, twin: c.fault("pause", node=twin),
        lambda c, twin: c.drop(to=twin),
    ],
    ids=["crash", "isolate", "pause", "drop"],
)
def test_settle_does_not_wait_for_a_twin_that_a_fault_stops(stop):
    c = cluster(4)
    twin = c.twin("r3", optional=True)
    stop(c, twin)
    c.submit("a")
    c.settle()
    assert (c.history("r3"), c.history(twin)) == (("a",), ())


@pytest.mark.parametrize("count", [4, 5])
def test_a_count_of_all_nodes_is_refused_if_twins_make_up_for_one(count):
    c = cluster(4, settings={"consensus.block_max_txs": 1})
    c.twin("r1")
    c.isolate("r3")
    for label in "ab"[: count - 3]:
        c.submit(label)
    with pytest.raises(WrongUse, match="came from r3"):
        c.run_until("executed", count=count)


def test_a_named_twin_of_a_raft_follower_keeps_its_validators_link_up():
    c = cluster(3, protocol="raft", settings={"expect.safety": "ignore"})
    twin = c.twin("r1")
    c.crash("r1", "r2")
    c.submit("a")
    c.settle()
    assert c.history(twin) == ("a",)


@pytest.mark.parametrize("fault", ["crash", "isolate", "pause"])
@pytest.mark.parametrize("begins_first", [False, True])
def test_a_twin_without_a_name_shares_the_faults_of_its_validator(fault, begins_first):
    c = cluster(4)
    c.crash("r2")  # so that the quorum needs a copy of r3
    stopped = c.fault(fault, node="r3") if begins_first else None
    c.byzantine("r3", "twins", groups=[["r2"], ["r0", "r1"]])
    stopped = stopped or c.fault(fault, node="r3")
    c.submit("a")
    c.run_for("300ms")
    assert c.final == ()
    stopped.heal()
    c.run_until("final")
    assert c.heights["r3"] == 0  # so it was the second copy that voted
    assert "r3'" not in c.heights
    assert c.reproduces()


def test_a_twin_without_a_name_restarts_from_its_own_disk():
    c = cluster(4)
    c.byzantine("r3", "twins", groups=[["r2"], ["r0", "r1", "r2"]])
    c.submit("a")
    c.run_for("200ms")
    c.crash("r3").heal()
    assert c._simulation.world.node("r3'").ledger.height == 1


@pytest.mark.parametrize(
    ("release", "behaviour", "warns"),
    [("0.20.0", "twins", True), ("0.20.0", "silent", False), ("0.21.0", "twins", False)],
)
def test_an_old_find_with_twins_warns_that_it_may_not_repeat(release, behaviour, warns, tmp_path):
    document = {"faults": [{"kind": "byzantine", "node": "v0", "behaviour": behaviour}]}
    warnings = migrate_saved_file(document, with_release_header("", release), tmp_path / "a.toml")
    assert bool(warnings) == warns
    assert repeats_finds_of(release, has_twins=behaviour == "twins") != warns
