"""Further mutants, specific to this implementation.

Run them with ``python -m tools.campaigns --module tests.mutants.further``.
"""

from consensus.pbft import new_view
from tests.mutants import further_patches as patches
from tests.mutants import left_out, single_checks
from tests.mutants.edits import Row, table

_NULL_LOSES = (
    new_view,
    "select",
    "certificate.view > known[0]",
    "(certificate.digest != NULL_DIGEST, certificate.view) > (known[1] != NULL_DIGEST, known[0])",
)

_ROWS: tuple[Row, ...] = (
    ("checkpoint digests not compared", "agreement", patches.any_checkpoint),
    ("requests' signatures not checked", "validity", patches.anybodys_requests),
    ("the window is L + 1", "memory", patches.window_too_wide),
    ("the next committee is asked about slot B", "liveness", patches.boundary_too_early),
    ("votes of two views are called a contradiction", "accuses", patches.accused_across_views),
    ("a certified batch's certificate not checked", "agreement", patches.any_certificate),
    ("block time not held against the clock", "time", patches.any_time),
    ("the view survives a change of the committee", "liveness", patches.view_survives_epoch),
    ("clients retransmit to the primary alone", "liveness", patches.retransmits_to_one),
    ("the sign guard is empty after a boot", "agreement after crash", patches.guard_forgets),
    ("REPLY before the block is durable", "durability", patches.replies_before_block),
    ("no timer for the new view", "liveness", patches.never_impatient_again),
    ("P of a VIEW-CHANGE not checked", "agreement", patches.certificates_believed),
    ("C of a VIEW-CHANGE not checked", "liveness", patches.checkpoints_believed),
    ("NEW-VIEW taken from anybody", "agreement", patches.anybodys_new_view),
    ("time-outs never double", "liveness", patches.never_doubled),
    ("proposals are not sent again", "liveness", patches.proposals_not_resent),
    ("COMMITs of earlier views count", "agreement", patches.old_commits_count),
    (
        "stable at f+1 checkpoints, and proven by them",
        "liveness",
        patches.stable_at_weak_and_believed,
    ),
    ("time-outs double once at most", "liveness", patches.doubled_once),
    ("an older certificate beats one for a null batch", "agreement", (_NULL_LOSES,)),
)

FIRST = 101
"""The first mutant number of this table."""

MUTANTS = table(FIRST, _ROWS) | single_checks.MUTANTS | left_out.MUTANTS
