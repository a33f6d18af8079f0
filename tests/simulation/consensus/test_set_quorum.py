"""Validators and figures follow ``consensus.quorum``; checks and proofs keep the safe quorum."""

import msgspec
import pytest
from msgspec.structs import replace

from chainsim import run
from chainsim.api.chains import block_source
from chainsim.api.proofs import prove
from chainsim.chain.proofs.checking import Unproven, check_proof
from chainsim.cli.find_failures.evidence import judged
from chainsim.results.history.evidence import read_evidence
from chainsim.support.exit_codes import Refused
from chainsim.testing import WrongUse, cluster
from chainsim.trace.unsafe_quorum import UnsafeQuorum
from consensus.pbft.replica import Replica
from consensus.types import Committee, FaultBound, quorum_size
from scenarios.loader import load
from tests.cases import sized
from tests.properties.proofs import outsiders_facts

BASE = """
schema = 6
name = "quorum"
calendar.day = "20s"
duration = "30s"
validators = 4
workload = [{ kind = "transfers", arrivals = "even", rate = "2/s", stop = "8s" }]
"""
SPLITS = sized(
    [(4, 2), (4, 3), (5, 3), (6, 3), (10, 5), (10, 6)],
    [(n, quorum) for n in range(4, 11) for quorum in range(2, n + 1)],
)


class Subclass(Replica):
    """PBFT under another name."""


def checks_after_split(n, quorum, protocol):
    c = cluster(n, protocol=protocol, quorum=quorum)
    c.partition([*c.nodes[: n // 2], "dealer-a"], [*c.nodes[n // 2 :], "dealer-b"])
    c.submit("a", client="dealer-a")
    c.submit("b", client="dealer-b")
    c.run_for("30s")
    return {check.name: check for check in c.result().checks}


@pytest.mark.parametrize(
    ("setting", "sizes"),
    [
        ("f+1", [1, 2, 2, 2, 4]),
        ("2f", [1, 2, 2, 2, 6]),
        ("2f+1", [1, 2, 3, 3, 7]),
        ("n/2+1", [1, 2, 3, 4, 6]),
        ("n-f", [1, 3, 3, 5, 7]),
        ("n", [1, 3, 4, 6, 10]),
        (5, [1, 3, 4, 5, 5]),
    ],
)
def test_the_quorum_of_each_size_of_set(setting, sizes):
    assert [quorum_size(n, FaultBound(quorum=setting)) for n in (1, 3, 4, 6, 10)] == sizes


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(("n", "quorum"), SPLITS)
def test_a_partition_forks_exactly_if_two_quorums_can_be_disjoint(n, quorum, protocol):
    checks = checks_after_split(n, quorum, protocol)
    assert checks["agreement"].ok == (2 * quorum > n)
    assert checks["no-honest-accused"].ok


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "besu", Subclass])
def test_the_textbook_formula_forks_six_validators(protocol):
    detail = checks_after_split(6, "2f+1", protocol)["agreement"].detail
    assert 'a fork; the setting consensus.quorum = "2f+1" is unsafe: it lets 3 of 6' in detail


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("quorum", "crashed", "serves"), [(2, ["v2", "v3"], True), ("n", ["v3"], False)]
)
def test_the_figures_follow_the_setting(quorum, crashed, serves):
    faults = [{"kind": "crash", "nodes": crashed, "at": "2s"}]
    service = run(BASE, {"consensus.quorum": quorum, "faults": faults}).summary.service
    assert (service.time_us("no-quorum") == 0) == serves


@pytest.mark.slow
def test_a_cheat_is_named_beside_the_setting():
    faults = [{"kind": "byzantine", "nodes": ["v0", "v1"], "behaviour": "collude"}]
    fork = run(BASE, {"validators": 8, "consensus.quorum": 5, "faults": faults}).summary.fork
    assert (fork.culprits, fork.unsafe_quorum) == (("v0", "v1"), UnsafeQuorum(5, 5, 8, 6))


@pytest.mark.slow
def test_evidence_is_judged_by_the_quorum_of_its_run(tmp_path):
    faults = [
        {"kind": "crash", "node": "v0", "at": "2s"},
        {"kind": "byzantine", "node": "v1", "behaviour": "bogus-new-view"},
    ]
    done = run(BASE, {"validators": 7, "consensus.quorum": 4, "faults": faults}, out=tmp_path)
    scenario = load(str(done.folder / "scenario.toml"))
    evidence = read_evidence(done.folder / done.summary.misbehaviour[0].evidence)
    assert done.summary.culprits == ("v1",)
    assert judged(evidence, scenario)[0].holds
    assert "quorum differs" in judged(replace(evidence, quorum=msgspec.UNSET), scenario)[0].why
    with pytest.raises(Refused, match="can't be verified alone"):
        judged(evidence, None)


@pytest.mark.slow
@pytest.mark.parametrize(("quorum", "sizes"), [(3, [3, 3, 3]), ("n", [4, 5, 4])])
def test_a_number_stays_and_a_formula_follows_the_validators(quorum, sizes):
    c = cluster(scenario="sandbox", quorum=quorum)
    governor = c.party("ministry", timeout="60s")
    assert governor.admit("newcomer").ok
    assert governor.expel("exchange-b").ok
    result = c.result()
    assert [committee.quorum for _, committee in result.epochs] == sizes
    integrity = next(check for check in result.checks if check.name == "chain-integrity")
    assert integrity.ok == (quorum == "n")


def proof_of_cash(done):
    with block_source(done.folder) as source:
        genesis = source.origin.genesis
    return prove(done.folder, done.chain.holders(genesis.currency))[0].proof, genesis


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_no_proof_with_too_few_signers_verifies(protocol, tmp_path, monkeypatch):
    done = run(BASE, {"consensus.quorum": 2, "consensus.protocol": protocol}, out=tmp_path)
    with pytest.raises(Refused, match=r"no proofs: consensus\.quorum = 2 is unsafe"):
        proof_of_cash(done)
    with monkeypatch.context() as trusting:  # a maker that believes the genesis
        trusting.setattr(Committee, "for_verifying", lambda committee, _: committee)
        trusting.setattr("chainsim.chain.proofs.making.unsafe_quorum", lambda _: None)
        proof, genesis = proof_of_cash(done)
    with pytest.raises(Unproven, match="no quorum"):
        check_proof(proof, genesis)
    assert outsiders_facts(proof, genesis) is None


@pytest.mark.slow
def test_a_proof_under_a_quorum_of_all_needs_the_safe_quorum(tmp_path):
    proof, genesis = proof_of_cash(run(BASE, {"consensus.quorum": "n"}, out=tmp_path))
    (segment,) = proof.segments

    def signed_by(count):
        checkpoint = replace(segment.checkpoint, proof=segment.checkpoint.proof[:count])
        return replace(proof, segments=(replace(segment, checkpoint=checkpoint),))

    for count in (4, 3):
        assert len(check_proof(signed_by(count), genesis).signers) == count
        assert outsiders_facts(signed_by(count), genesis)
    with pytest.raises(Unproven, match="no quorum"):
        check_proof(signed_by(2), genesis)
    assert outsiders_facts(signed_by(2), genesis) is None


@pytest.mark.parametrize("quorum", [0, 1, 5, "3f", True, 2.5])
def test_an_impossible_quorum_is_refused(quorum):
    with pytest.raises(WrongUse, match=r"consensus\.quorum: expected"):
        cluster(quorum=quorum)


def test_a_node_refuses_the_setting():
    with pytest.raises(WrongUse, match="counts votes itself"):
        cluster(protocol="chainsim.examples.paxos:Paxos", quorum=2)
