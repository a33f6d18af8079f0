"""Copies of a QBFT proposal that have one digest, and differ in their unsigned justification."""

from itertools import permutations

import pytest
from msgspec.structs import replace

from chainsim.checks.suite import CheckSuite
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Reached, Sent
from consensus.messages import Batch, signed
from consensus.qbft.declaration import QBFT
from consensus.qbft.messages import Proposal, RoundChange
from tests.unit.checks.story import CHAIN, NAMES, Story

STORY = Story()


def change(sender, key=None, **prepared):
    return signed(RoundChange(CHAIN, 0, sender, 1, 1, **prepared), STORY.signers[key or sender])


VALID = (change("v0"), change("v1"), change("v2"))
REPEATED = (change("v1"),) * 3
FORGED = (change("v1"), change("v0", key="v1"), change("v2", key="v1"))
UNPROVEN = (*VALID[:2], change("v2", prepared_view=0, prepared_digest=b"x" * 32))


def findings(*justifications):
    """The findings after the Byzantine v1 sends these copies, and v0 and v2 accept one."""
    batch = Batch(0, (), proposer="v1")
    proposal = signed(Proposal(CHAIN, 0, "v1", 1, 1, batch.digest), STORY.signers["v1"])
    context = STORY.context(protocol=QBFT, honest=frozenset(NAMES) - {"v1"})
    suite, recorder = CheckSuite(context, ["valid-proposals"]), Recorder()
    suite.listen(recorder)
    for changes in justifications:
        recorder.leaves(Sent(10, "v1", NAMES, replace(proposal, batch=batch, changes=changes)))
    for node in ("v0", "v2"):
        recorder.record(Reached(20, node, "pre-prepare-accepted", 1, 1, batch.digest))
    (result,) = suite.finish(STORY.end(30))
    return [finding.what for finding in result.findings]


def test_the_flaw_of_the_only_copy_is_named():
    assert findings(REPEATED, REPEATED)[0] == (
        "accepted a proposal for round 1 that has 1 signer where 3 are needed"
    )


@pytest.mark.parametrize("copies", list(permutations([FORGED, REPEATED])))
def test_the_flaw_of_one_copy_is_not_stated_of_another(copies):
    what = findings(*copies)[0]
    assert "has 1 signer where 3 are needed" in what
    assert "v0's ROUND-CHANGE without a valid signature" in what
    assert what.endswith("(several copies were sent, none of them valid)")


def test_a_finding_on_the_justification_also_names_the_flaw_of_each_copy():
    (what,) = [it for it in findings(REPEATED, UNPROVEN) if "whose justification" in it]
    assert "more than once, or has no votes for its" in what


@pytest.mark.parametrize("copies", list(permutations([VALID, FORGED, REPEATED])))
def test_invalid_copies_of_a_valid_proposal_accuse_nobody(copies):
    assert findings(*copies) == []
