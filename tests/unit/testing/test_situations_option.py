"""``--replica`` points tests/situations at a variant, whose bug then fails a test."""

import os
import subprocess
import sys

import pytest

from tests.sources import ROOT

pytestmark = pytest.mark.slow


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
def test_a_variant_with_a_bug_fails_a_situation(variant, situation, failure, tmp_path):
    options = ["-k", situation, f"--replica=tests.mutants.variants:{variant}"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", ROOT / "tests/situations", "-pno:cacheprovider", *options],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == pytest.ExitCode.TESTS_FAILED, done.stdout + done.stderr
    assert failure in done.stdout
