"""The rules ``backed`` and ``covers``: whose votes count, and what a finding says."""

import pytest
from msgspec.structs import replace

from chainsim.checks.safety import claims
from chainsim.checks.suite import CheckSuite
from chainsim.trace.records import Claimed, NodeChanged, VotesLost
from consensus.effects import Claim
from consensus.errors import IncomparableClaims, InvalidClaim
from nodes.ledger.values.receipts import EPOCH_END
from tests.unit.checks.claims_story import claimed, verdict
from tests.unit.checks.story import Act, Story, executed, hear


def votes(*values, key="vote/1", rule="same"):
    return [claimed(1, f"v{n}", key, value, rule) for n, value in enumerate(values)]


def relies(value, by=None, rule="backed", key="vote/1", node="v0"):
    return Claimed(2_000_000, node, Claim(key, value, rule, by=by and by.split()))


@pytest.mark.parametrize(
    ("cast", "claim", "reason"),
    [
        ("aaa", relies("a"), ""),
        ("aaab", relies("a", "v0 v1 v2 v3"), ""),
        ("aa", relies("a"), "v2, v3 claimed no vote for this key. A vote must be claimed before"),
        ("aaab", relies("a", "v0 v1 v3"), '2 of the 3 votes needed (v0, v1). v3 claimed "b"'),
        ("aaaa", relies("a", "v0 v1 v1"), "v1 is listed 2 times. The signers don't include v2, v3"),
        ("aaaa", relies("a", "v0 v1 x"), 'The signer "x" is not a validator'),
        ("aaaa", relies("a", []), "0 of the 3 votes needed (none)"),
        ((None, 1, 2, 3), relies(2, rule="covers"), ""),
        ((None, 1, 2, 3), relies(2), "1 of the 3 votes"),
        ((None, 1, 2, 3), relies(2, "v1 v2 v3", "covers"), "v3 claimed 3"),
    ],
)
def test_quorum_needs_distinct_members_with_matching_votes(cast, claim, reason):
    result = verdict(*votes(*cast), claim)
    assert result.ok == (not reason)
    assert reason in result.detail
    assert result.claim_rules == ("same", claim.claim.rule)


def test_byzantine_member_counts_once_whatever_it_claims():
    honest = frozenset(("v0", "v1", "v3"))
    assert verdict(*votes(*"aab"), relies("a"), relies("c", node="v2"), honest=honest).ok
    assert "(Byzantine v2)" in verdict(relies("a", "v2 v2 v2"), honest=honest).detail


def test_only_the_first_vote_of_a_node_counts():
    cast = votes(1, 1, 1, rule="grows") + votes(2, 2, 2, rule="grows")
    assert [verdict(*cast, relies(value)).ok for value in (1, 2)] == [True, False]


def test_votes_before_and_after_a_lost_disk_both_count():
    cast = [*votes(1, 1, 1), *(VotesLost(1, f"v{n}") for n in range(3)), *votes(2, 2, 2)]
    assert verdict(*cast, relies(1), relies(2)).ok


@pytest.mark.slow
def test_evicted_votes_cause_no_alarm_and_other_keys_are_still_checked(monkeypatch):
    monkeypatch.setattr(claims, "MAX_KEYS", 4)
    *early, late = votes(*"aaa")
    cast = [*early, *votes(*"aab", key="vote/2"), late]
    assert verdict(*cast, relies("a")).ok
    for false in (relies("a", "v0 v0 v1"), relies("a", key="vote/2"), relies("a", key="vote/3")):
        assert not verdict(*cast, false).ok


def test_late_or_lost_votes_count_only_among_real_processes():
    records = [relies("a"), *votes(*"aa"), NodeChanged(3_000_000, "v2", "down")]
    assert verdict(*records, lossless=False).ok
    assert not verdict(*records[:-1], lossless=False).ok
    assert not verdict(*records).ok


def test_quorum_of_the_old_or_the_new_committee_counts_but_no_mixture():
    block = Story().block(1, [Act("alice", 1)])
    members = (("epoch", "1"), *((f"v{n}", "00") for n in range(2, 6)))
    end = replace(block.receipts[0], type=EPOCH_END, data=members)
    records = [executed(1, "v0", replace(block, system_receipts=(end,))), *votes(*"aaaaaa")]
    for by, is_quorum in (("v0 v1 v2", True), ("v3 v4 v5", True), ("v0 v1 v5", False)):
        assert verdict(*records, relies("a", by)).ok == is_quorum


def test_covers_refuses_votes_of_another_type():
    with pytest.raises(IncomparableClaims, match="same type"):
        verdict(*votes(*"aaa"), relies(1, rule="covers"))


@pytest.mark.parametrize(("rule", "by"), [("same", ["v0"]), ("backed", "v0"), ("covers", [0])])
def test_malformed_signers_are_refused(rule, by):
    with pytest.raises(InvalidClaim, match="`by`"):
        Claim("k", 1, rule, by=by)


def test_violation_is_not_final_while_a_postponed_claim_may_give_an_earlier_one():
    contradiction = [claimed(3, "v0", "k", 1), claimed(4, "v0", "k", 2)]
    for records, is_final in ((contradiction, True), ([relies("a"), *contradiction], False)):
        suite = CheckSuite(Story().context(lossless=False), ["claims"])
        hear(suite, records)
        assert suite.has_failed_for_good("claims") == is_final
        assert suite.so_far()
