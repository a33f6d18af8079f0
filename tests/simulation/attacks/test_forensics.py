"""Rule 34: after a fork, forensics convicts at least f+1 validators and no honest one."""

from functools import cache
from pathlib import Path

import pytest

from chainsim.results.history.evidence import evidence_file, judge
from chainsim.results.history.validator_logs import Investigation
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.runs.forensics import investigate_run
from chainsim.support.exit_codes import ExitCode
from consensus.types import max_faulty, quorum_size
from scenarios.loader import load, load_text
from tests.cases import sized
from tests.properties.fork_relations import investigate_scenario
from tests.simulation.runs import BASE, Run

pytestmark = pytest.mark.slow

EXPECT = '\n[expect]\nsafety = "violated"\nliveness = "ignore"\n'
SIZES = (4, 5, 6, 7)
SEEDS = (1, 2, 3, 4)
RUNS = list(zip(SIZES, SEEDS, strict=True))


def ids(numbers: range) -> list[str]:
    return [f"v{number}" for number in numbers]


def names(*groups: list[str]) -> str:
    return "[" + ", ".join(f'"{name}"' for group in groups for name in group) + "]"


def smallest_coalition(n: int) -> int:
    """The number of validators needed for a fork: the overlap of two quorums."""
    return 2 * quorum_size(n) - n


def colluders(n: int) -> tuple[list[str], str]:
    """The primary equivocates between two halves, and accomplices vote for both batches."""
    culprits = ids(range(smallest_coalition(n)))
    honest = ids(range(len(culprits), n))
    left, right = honest[: len(honest) // 2], honest[len(honest) // 2 :]
    text = f"""
[[faults]]
kind = "byzantine"
node = "v0"
behaviour = "equivocate"
groups = [{names(culprits[1:], left)}, {names(culprits[1:], right)}]

[[faults]]
kind = "byzantine"
nodes = {names(culprits[1:])}
behaviour = "accomplice"
"""
    return culprits, text


def coalition(n: int) -> tuple[list[str], str]:
    """Colluders share their keys, and their leader votes for all of them."""
    culprits = ids(range(smallest_coalition(n)))
    text = f"""
[[faults]]
kind = "byzantine"
nodes = {names(culprits)}
behaviour = "collude"
"""
    return culprits, text


def forgetful(n: int) -> tuple[list[str], str]:
    """Lost fsyncs, a crash and a shifting partition make two views decide differently."""
    honest = n - smallest_coalition(n)
    left = ids(range(honest // 2))
    culprits = ids(range(len(left), len(left) + smallest_coalition(n)))
    right = ids(range(len(left) + len(culprits), n))
    text = f"""
[[faults]]
kind = "lost-fsync"
nodes = {names(culprits)}
at = "0s"

[[faults]]
kind = "partition"
groups = [{names(left, culprits)}, {names(right)}]
at = "700ms"
until = "1500ms"

[[faults]]
kind = "crash"
nodes = {names(culprits)}
at = "1500ms"
for = "100ms"

[[faults]]
kind = "partition"
groups = [{names(left)}, {names(right, culprits)}]
at = "1500ms"
until = "20s"
"""
    return culprits, text


@cache
def investigated(n: int, seed: int, faults: str, protocol: str) -> Investigation:
    # A forked network never settles. The load ends at 2.5 s, and the last partition at 20 s.
    chosen = [f"consensus.protocol={protocol}", "duration=25s"]
    scenario = load_text(BASE.format(n=n) + faults + EXPECT, overrides=chosen, seed=seed)
    return investigate_scenario(scenario)


def test_two_colluders_among_four_are_convicted_by_evidence_that_verifies() -> None:
    culprits, faults = colluders(4)
    found = investigated(4, 1, faults, "pbft")
    assert list(found.findings.culprits) == culprits
    assert found.honest == ("v2", "v3")
    files = [evidence_file(proof, found.origin) for proof in found.findings.proofs]
    assert files
    assert all(it is not None and judge(it, found.origin.scheme).holds for it in files)


@pytest.mark.diagonal
@pytest.mark.parametrize(("n", "seed"), sized(RUNS[:1], RUNS))
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(
    ("attack", "kind", "one_view"),
    [
        (colluders, "conflicting-commit", True),
        (coalition, "conflicting-commit", True),
        (forgetful, "forgotten-commit", False),
    ],
)
def test_rule_34_a_fork_convicts_more_than_f_validators_and_no_honest_one(
    attack: object, kind: str, one_view: bool, n: int, seed: int, protocol: str
) -> None:
    culprits, faults = attack(n)  # type: ignore[operator]
    found = investigated(n, seed, faults, protocol)
    forks = found.findings.forks
    assert forks
    shared = any(fork.first.view == fork.second.view for fork in forks)
    if protocol == "qbft" and shared:  # rounds restart at each height: with luck, both in one
        kind = "conflicting-commit"
    else:
        assert any((fork.first.view == fork.second.view) == one_view for fork in forks)
    assert set(found.findings.culprits) <= set(culprits)
    assert len(found.findings.culprits) > max_faulty(n)
    assert kind in {proof.kind for proof in found.findings.proofs}
    for proof in found.findings.proofs:
        content = evidence_file(proof, found.origin)
        assert content is not None
        assert judge(content, found.origin.scheme).holds


@pytest.mark.parametrize("n", sized([5], SIZES))
def test_one_colluder_fewer_than_the_quorum_overlap_causes_no_fork(n: int) -> None:
    culprits, faults = colluders(n)
    without = faults.replace(f"nodes = {names(culprits[1:])}", f"nodes = {names(culprits[1:-1])}")
    if len(culprits) == 2:
        without = faults.rsplit("[[faults]]", 1)[0]
    found = investigated(n, 1, without, "pbft")
    assert found.findings.forks == ()
    assert found.findings.culprits == ()


@pytest.mark.parametrize("n", sized([7], [7, 8, 10]))
def test_a_coalition_of_f_validators_causes_no_fork(n: int) -> None:
    members = names(ids(range(max_faulty(n))))
    fault = f'\n[[faults]]\nkind = "byzantine"\nnodes = {members}\nbehaviour = "collude"\n'
    run = Run(fault, n=n)
    assert run.result.exit_code == ExitCode.OK, run.why()
    assert all(fault.touched for fault in run.result.measures.faults)
    assert set(run.proven()) <= set(ids(range(max_faulty(n))))


@pytest.mark.parametrize("seed", sized([1], [1, 2]))
def test_single_byzantine_accomplice_violates_no_property(seed: int) -> None:
    fault = '\n[[faults]]\nkind = "byzantine"\nnode = "v2"\nbehaviour = "accomplice"\n'
    run = Run(fault, seed=seed)
    assert run.result.exit_code == ExitCode.OK, run.why()
    assert run.proven() == {}


@pytest.mark.runs_shipped("colluders-fork")
def test_forensics_of_a_recorded_fork_names_the_colluders(tmp_path: Path) -> None:
    scenario = load("colluders-fork")
    summary = run_recorded(scenario, tmp_path, "off")
    assert summary.exit_code == ExitCode.OK
    found = investigate_run(scenario, Path(summary.run_dir))
    assert found.findings.culprits == ("exchange-a", "exchange-b")
    assert found.honest == ("mof", "sbp")
