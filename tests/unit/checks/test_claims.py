"""The check of claims: the rules, the order of values, and whose claims count."""

from typing import Any

import pytest

from chainsim.checks.safety import claims
from chainsim.checks.suite import CheckSuite
from chainsim.trace.records import VotesLost
from consensus.effects import Claim
from consensus.errors import IncomparableClaims, InvalidClaim
from tests.unit.checks.claims_story import claimed, verdict
from tests.unit.checks.story import Story


@pytest.mark.parametrize(
    ("rule", "passes"),
    [("same", [5]), ("grows", [5, 6]), ("at-least", [5, 6]), ("at-most", [4, 5])],
)
def test_each_claim_rule_accepts_only_the_values_that_it_allows(
    rule: str, passes: list[int]
) -> None:
    first = claimed(1, "v0", "k", 5, "grows")
    assert [n for n in (4, 5, 6) if verdict(first, claimed(2, "v0", "k", n, rule)).ok] == passes


@pytest.mark.parametrize(
    ("rule", "value", "stores"), [("grows", 7, True), ("at-least", 7, False), ("at-most", 3, False)]
)
def test_only_claims_with_the_rule_same_or_grows_constrain_later_claims(
    rule: str, value: int, stores: bool
) -> None:
    between = claimed(2, "v0", "k", value, rule)
    assert verdict(claimed(1, "v0", "k", 5), between, claimed(3, "v0", "k", 5)).ok != stores
    assert verdict(between, claimed(3, "v0", "k", 5)).ok != stores


@pytest.mark.parametrize(
    ("low", "high"),
    [
        (9, 10),
        (1, 1.5),
        (False, True),
        ("10", "9"),
        (b"a", b"b"),
        (None, -1),
        (None, []),
        ([1, 9], [2, 0]),
        ([1], [1, None]),
        ([1, None], (1, "v2")),
        ([[1, 2], "b"], [[1, 3], "a"]),
    ],
)
def test_rule_grows_accepts_a_higher_claimed_value_and_rejects_a_lower_one(
    low: object, high: object
) -> None:
    assert verdict(claimed(1, "v0", "k", low, "grows"), claimed(2, "v0", "k", high, "grows")).ok
    assert not verdict(claimed(1, "v0", "k", high, "grows"), claimed(2, "v0", "k", low, "grows")).ok


def test_claim_violation_reports_both_conflicting_claims() -> None:
    first, repeated, last = (
        claimed(second, node, "vote/4", value, "same", "cluster")
        for second, node, value in ((1, "v0", "a"), (2, "v1", "a"), (3, "v2", "\x1b"))
    )
    [finding] = verdict(first, repeated, last).findings
    assert str(finding) == (
        'at 3 s, node v2: claimed "vote/4" = "\\u001b", but at 1 s v0 claimed "a". '
        "The rule same forbids another value"
    )
    assert (finding.claims, finding.category) == ((first, last), "vote")


def test_keys_of_different_nodes_and_scopes_are_independent() -> None:
    shared = claimed(3, "v0", "k", 3, "same", "cluster")
    assert verdict(claimed(1, "v0", "k", 1), claimed(2, "v1", "k", 2), shared).ok


def test_claims_of_byzantine_nodes_are_ignored() -> None:
    records = [claimed(n, "v1" if n == 2 else "v0", "k", n, "same", "cluster") for n in (1, 2, 3)]
    assert verdict(*records, honest=frozenset({"v1"})).ok


def test_disk_loss_clears_the_earlier_claims_of_only_the_affected_node() -> None:
    before = [claimed(1, node, "term", 5, "grows") for node in ("v0", "v1")]
    after = [claimed(3, node, "term", 0, "at-least") for node in ("v0", "v1")]
    result = verdict(*before, VotesLost(2_000_000, "v0"), *after)
    assert [finding.node for finding in result.findings] == ["v1"]


@pytest.mark.parametrize("later", ["v0", "v1"])
def test_disk_loss_keeps_the_claims_about_the_cluster(later: str) -> None:
    first = claimed(1, "v0", "child/b1", "b2", "same", "cluster")
    other = claimed(3, later, "child/b1", "other", "same", "cluster")
    result = verdict(first, VotesLost(2_000_000, "v0"), other)
    assert [finding.node for finding in result.findings] == [later]


def test_check_forgets_the_key_that_was_stored_longest_ago(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(claims, "MAX_KEYS", 2)
    stored = [claimed(n, "v0", key, n, "grows") for n, key in enumerate("abac", 1)]
    assert "only the latest 2 keys" in verdict(*stored, claimed(5, "v0", "b", 0, "grows")).detail
    assert not verdict(*stored, claimed(5, "v0", "a", 0, "grows")).ok


def test_run_without_claims_does_not_list_the_check() -> None:
    story = Story()
    assert CheckSuite(story.context(), ["claims"]).finish(story.end(1)) == ()


def test_values_of_different_types_are_an_error_unless_the_rule_is_same() -> None:
    first = claimed(1, "v0", "k", [1, 2], "grows")
    assert not verdict(first, claimed(2, "v0", "k", [1, "2"], "same")).ok
    with pytest.raises(
        IncomparableClaims, match=r'\[1, 2\], and at 2 s v0 claimed \[1, "2"\]. Give'
    ):
        verdict(first, claimed(2, "v0", "k", [1, "2"], "grows"))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ((("vote", 4), 1), "not a string. Join its parts"),
        (("k", 1, "rises"), "unknown rule 'rises'. Use one of same, grows"),
        (("k", 1, "same", "all"), "unknown scope 'all'. Use node or cluster"),
        (("k", [{"a": 1}]), "type dict has no order. Claim a number"),
        (("k", float("nan")), "NaN has no order"),
        (("k", [[[[[[[[[0]]]]]]]]]), "nested more than 8 deep"),
    ],
)
def test_malformed_claim_is_refused_with_a_remedy(arguments: Any, message: str) -> None:
    with pytest.raises(InvalidClaim, match=message):
        Claim(*arguments)


def test_claim_keeps_the_value_that_a_list_had_when_it_was_made() -> None:
    log = [1]
    claim = Claim("log", log)
    log.append(2)
    assert claim.value == (1,)
