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


def in_a_new_process(options, folder):
    """Runs pytest, and returns its exit code and output."""
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    return done.returncode, done.stdout + done.stderr


def in_a_fork(options, folder, capfd):
    """Like ``in_a_new_process``, but saves the time of the imports where the system can fork."""
    if not hasattr(os, "fork"):
        return in_a_new_process(options, folder)

    def session():
        os.chdir(folder)
        return pytest.main(options)

    codes = []
    with Forks(1, on_wait=lambda: None) as forks:
        forks.start(session, codes.append)
        forks.wait()
    printed = capfd.readouterr()
    [code] = codes
    return code, printed.out + printed.err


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
    code, output = in_a_fork(arguments(variant, situation), tmp_path, capfd)
    assert code == pytest.ExitCode.TESTS_FAILED, output
    assert failure in output


def test_the_option_works_in_a_new_process_outside_the_clone(tmp_path):
    options = arguments("StoresNoPrepared", "restarts_while_prepared")
    code, output = in_a_new_process(options, tmp_path)
    assert code == pytest.ExitCode.TESTS_FAILED, output
    assert "CheckFailed: " in output
