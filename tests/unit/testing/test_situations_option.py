"""``--replica`` points tests/situations at a variant, whose bug then fails a test."""

import os
import subprocess
import sys

import pytest

from chainsim.runs.paired_runs.child_processes import Forks
from tests.sources import ROOT

pytestmark = pytest.mark.slow


def arguments(variant, situation):
    replica = f"--replica=tests.mutants.variants:{variant}"
    return [str(ROOT / "tests/situations"), "-pno:cacheprovider", "-k", situation, replica]


@pytest.mark.parametrize(
    ("variant", "situation", "failure"),
    [
        # This test's own assertions hold, so only the check at its end can fail it.
        ("StoresNoPrepared", "restarts_while_prepared", "CheckFailed: "),
        ("OmitsPrepared", "one_decided_survives", "breaks agreement"),
        ("TrustsFetchedBlocks", "forged_votes", "assert 1 == 0"),
        ("ForgetsUnstableStates", "signed_before_a_restart", "NotReached: "),
        ("TrustsNewViews", "contradicts_its_view_changes", "== {0, 2}"),
        ("TrustsJustifications", "contradicts_its_view_changes", "== {0, 2}"),
        ("ParksNewViews", "waits_for_a_state_transfer", "on its way to view 2"),
        ("TrustsFetchedBatches", "falsified_batch", "NotReached: "),
        ("TrustsAttachedBlocks", "falsified_batch", "assert 4 == 1"),
        ("LeavesBatchesToTheProposer", "never_returns", "r1 at height 0"),
    ],
)
def test_a_variant_with_a_bug_fails_a_situation(variant, situation, failure, tmp_path, capfd):
    def session():
        os.chdir(tmp_path)
        return pytest.main(arguments(variant, situation))

    # Most of a new process's time would go to imports, which a fork already has.
    codes = []
    with Forks(1, on_wait=lambda: None) as forks:
        forks.start(session, codes.append)
        forks.wait()
    printed = capfd.readouterr()
    assert codes == [pytest.ExitCode.TESTS_FAILED], printed.out + printed.err
    assert failure in printed.out


def test_the_option_works_in_a_new_process_outside_the_clone(tmp_path):
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *arguments("StoresNoPrepared", "restarts_while_prepared")],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == pytest.ExitCode.TESTS_FAILED, done.stdout + done.stderr
    assert "CheckFailed: " in done.stdout
