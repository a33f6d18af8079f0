"""The forks and the diverged validator in run folders since release 0.10.0.

That release stored the first block of each height, from whichever branch. Such a chain still opens,
and every output says that no validator held it.
"""

import json
from pathlib import Path

import pytest

import chainsim as api
from tests.stored.runs import (
    BOND_FORK,
    DIVERGED,
    MIXED,
    RUNS,
    SMALL_QUORUM,
    SPENT_TWICE,
    copied,
    summary_of,
)
from tests.unit.cli.conftest import Chainsim

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore:.*may not repeat"),
    pytest.mark.usefixtures("without_summary_runs"),
]

MIX = "on a mix of branches A and B"


def test_the_export_of_a_mixed_chain_keeps_its_negative_balance_and_warns_of_the_mix(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    done = chainsim("export", copied(MIXED, tmp_path), "--format", "csv", "-o", "tables")
    assert MIX in " ".join(done.stderr.split())
    assert "east/cash,EUR,free,-89900" in Path("tables/balances.csv").read_text("utf-8")


def test_the_account_of_a_mixed_chain_says_that_no_validator_holds_it() -> None:
    account = " ".join(repr(api.open_run(RUNS[MIXED])).split())
    assert f"{MIX}, which no validator holds" in account


@pytest.mark.parametrize("name", [BOND_FORK, MIXED, SPENT_TWICE])
def test_a_stored_fork_keeps_its_culprits_and_a_valid_proof_against_each(
    chainsim: Chainsim, tmp_path: Path, name: str
) -> None:
    fork = summary_of(name)["fork"]
    done = chainsim("forensics", copied(name, tmp_path), "--json")
    assert json.loads(done.stdout)["culprits"] == fork["culprits"]
    for culprit, proof in zip(fork["culprits"], fork["proofs"], strict=True):
        verified = chainsim("verify", f"runs/{name}/{proof['evidence']}")
        assert verified.stdout.startswith(f"Proven: {culprit}")


def test_a_released_small_quorum_still_forks_into_the_recorded_branches_without_a_culprit() -> None:
    folder = RUNS[SMALL_QUORUM]
    for run in (api.open_run(folder), api.run(folder / "scenario.toml")):
        fork, quorum = run.summary.fork, run.summary.unsafe_quorum
        branches = [set(branch.validators) for branch in fork.branches]
        assert branches == [{"ministry", "central-bank"}, {"exchange-a", "exchange-b"}]
        assert (run.exit_code, fork.culprits) == (3, ())
        assert (quorum.votes, quorum.validators, quorum.needed) == (2, 4, 3)


def test_a_stored_diverge_fault_still_makes_the_recorded_validator_diverge() -> None:
    (recorded,) = api.open_run(RUNS[DIVERGED]).summary.highlights.divergences
    (repeated,) = api.run(str(RUNS[DIVERGED] / "scenario.toml")).summary.highlights.divergences
    assert (repeated.node, repeated.height) == (recorded.node, recorded.height)
