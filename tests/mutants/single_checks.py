"""Mutants that each omit one comparison, so that an unchecked value is trusted.

Each is an edit of the source of one or two functions, in memory.
"""

from typing import Final

from consensus import certificates
from consensus.messages import Batch
from consensus.pbft import new_view
from consensus.pbft.catch_up import CatchUp
from consensus.pbft.core import Core
from consensus.pbft.normal_case import NormalCase
from consensus.pbft.replica import Replica
from consensus.pbft.view_entrance import Entrance
from tests.mutants.edits import Planting, Row, table

FIRST: Final = 201
"""The first mutant number of this table."""

_BATCH = "self.time_us, tuple(r.digest for r in self.requests)"
_OUT_OF_TURN = "message.sender != core.committee.primary(message.view)"
_LISTED_OUT_OF_TURN = f"({_OUT_OF_TURN} and message.sender in core.committee.leaders)"

_ROWS: Final[tuple[Row, ...]] = (
    (
        "the order of requests isn't part of a batch's digest",
        "agreement",
        ((Batch, "digest", _BATCH, _BATCH.replace("tuple(", "sorted(")),),
    ),
    (
        "the block time isn't part of a batch's digest",
        "agreement",
        ((Batch, "digest", _BATCH, _BATCH.replace("self.time_us", "0")),),
    ),
    (
        "a commit certificate's epoch isn't checked",
        "integrity",
        (
            (
                certificates,
                "commit_certificate_flaw",
                "certificate.epoch != committee.epoch",
                "False",
            ),
            (
                certificates,
                "_matches_decision",
                "vote.epoch == certificate.epoch\n        and ",
                "",
            ),
        ),
    ),
    (
        "a NEW-VIEW may name VIEW-CHANGEs for another view",
        "liveness",
        ((Entrance, "_check_entry", "vc.view != entry.new_view.view", "False"),),
    ),
    (
        "a STATUS for a later view is believed",
        "liveness",
        (
            (
                CatchUp,
                "on_status",
                "self._heard_us[asker] = core.now_us",
                "core.views.start(message.view, 'a STATUS')",
            ),
        ),
    ),
    (
        "a vote's epoch isn't checked",
        "integrity",
        (
            (Core, "authentic", "message.epoch != self.committee.epoch or ", ""),
            (Replica, "_receive", "message.epoch == core.committee.epoch and ", ""),
        ),
    ),
    (
        "a stable checkpoint's proof may be of another sequence",
        "liveness",
        ((certificates, "stable_proof_flaw", "vote.sequence == sequence and ", ""),),
    ),
    (
        "a prepared certificate may hold votes of another view",
        "agreement",
        ((certificates, "_matches_prepared", "vote.view == certificate.view\n        and ", ""),),
    ),
    (
        "anybody may propose",
        "agreement",
        ((NormalCase, "on_pre_prepare", _OUT_OF_TURN, "False"),),
    ),
    (
        "a NEW-VIEW may hold proposals of another view",
        "agreement",
        ((new_view, "new_view_flaw", "proposal.view == message.view and ", ""),),
    ),
    (
        "a certified batch isn't compared with its certificate",
        "agreement",
        ((CatchUp, "_accept", "certificate.digest != message.batch.digest", "False"),),
    ),
    (
        "a validator that consensus.leaders leaves out may propose",
        "agreement",
        (
            (NormalCase, "on_pre_prepare", _OUT_OF_TURN, _LISTED_OUT_OF_TURN),
            (Entrance, "on_new_view", _OUT_OF_TURN, _LISTED_OUT_OF_TURN),
        ),
    ),
)

MUTANTS: Final = table(FIRST, _ROWS)


def without(name: str) -> Planting:
    """Return the patch of the mutant called ``name``."""
    return next(m.apply for m in MUTANTS.values() if m.name == name and m.apply is not None)
