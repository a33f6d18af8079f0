"""Warns of the side effects of an upgrade of the ledger's rules.

A user may type a *verb* (an action such as ``halt``) into a running network whose rules are too old
for it. The verb then upgrades them first, which also brings in every version in between.
"""

from collections.abc import Collection
from typing import Final

from nodes.ledger.rules import RuleSet
from nodes.ledger.versions import RULES_V9
from scenarios.support.short_lists import join_capped

_CHANGED_RESULTS: Final = (
    (RuleSet.travel_rule_by_value, "the travel rule", {"TRANSFER", "PAYMENT_QUEUE"}),
    (RuleSet.cutoff_is_accepted_bid, "the cut-off of auctions", {"AUCTION_CLOSE"}),
    (RuleSet.fine_pro_rata, "the prices and shares in auctions", {"AUCTION_ALLOT"}),
    (RuleSet.largest_remainders, "the rounding of oversubscribed offers", {"OFFER_SETTLE"}),
    (RuleSet.coupons_fixed_at_deal, "the coupons of late trades", {"COUPON_PAY"}),
    (RuleSet.joint_admission, "who may register banks and authorities", {"PARTY_REGISTER"}),
    (RuleSet.independent_claims, "who may make claims", {"CLAIM_ADD", "CLAIM_REVOKE"}),
    (RuleSet.queue_shares, "the customers' share of the queue", {"PAYMENT_QUEUE", "DVP_MATCH"}),
    (RuleSet.protected_names, "the names of new accounts", {"ACCOUNT_OPEN"}),
    (RuleSet.seizures_execute_freezes, "what a seizure takes first", {"FORCED_TRANSFER"}),
)
"""The rules that can refuse a transaction which was valid before, or change its amounts. Each entry
has the rule, its description in the warning, and the transaction types that it affects."""


def upgrade_warning(old: int, new: int, planned_types: Collection[str]) -> str:
    """A warning if an upgrade changes other rules on its way to ``new``; otherwise empty.
    ``planned_types`` are those of the steps to come, which were planned under ``old``."""
    upgrade = f"this first upgrades the ledger's rules from version {old} to {new}"
    subjects = []
    for rule, subject, types in _CHANGED_RESULTS:
        if old < rule.since <= new and not types.isdisjoint(planned_types):
            subjects.append(subject)
    # Apart from the listed rules, the versions after 9 leave the results of earlier steps alone.
    if not subjects and old >= min(new - 1, RULES_V9):
        return ""
    if not subjects:
        return f"{upgrade}, so the rules of the versions in between apply too"
    changed = join_capped(subjects, len(subjects))
    return f"{upgrade}, which also changes rules that later steps rely on: {changed}"
