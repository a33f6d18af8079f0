"""Keeps the import paths of earlier releases working for modules that have moved in ``nodes``.

``MOVED`` maps each old path to the current one, both relative to the package. ``moved_into("a.b",
"x y")`` is short for ``{"a.x": "a.b.x", "a.y": "a.b.y"}``; its ``source`` names the old package if
that was not the parent.
"""

from typing import Final

from consensus.support.module_aliases import alias_modules, moved_into

MOVED: Final = {
    **moved_into("ledger.compliance", "claims licensing parties programme"),
    **moved_into("ledger.conventions", "calendar closed_days currencies identifiers terms"),
    **moved_into("ledger.governance", "evidence validators"),
    **moved_into("ledger.instruments", "bonds metals pricing schedule"),
    **moved_into("ledger.issuance", "allotment auction auction_book auction_outcome"),
    **moved_into("ledger.issuance", "auction_report commodity sealed_bids series"),
    **moved_into("ledger.outcomes", "deals later_rules refusals settled_deals"),
    **moved_into("ledger.queues", "netting payment_lines queue_rules"),
    **moved_into("ledger.request_checks", "access approvals references units unknown_rules"),
    **moved_into("ledger.request_checks", "access units", source="ledger.compliance"),
    **moved_into("ledger.servicing", "coupons days redemption"),
    **moved_into("ledger.settlement", "entitlement restraint"),
    **moved_into("ledger.store", "agenda indexes kinds state"),
    **moved_into("ledger.values", "bodies codes details market_records receipts record_encoding"),
    **moved_into("ledger.values", "records replies role_refusals"),
    "ledger.act": "ledger.context",
    "ledger.bills": "ledger.instruments.bonds",
    "ledger.bodies_issue": "ledger.transactions",
    "ledger.bodies_money": "ledger.transactions",
    "ledger.bodies_standing": "ledger.transactions",
    "ledger.cash": "ledger.settlement.payments",
    "ledger.federal_assets": "ledger.issuance.series",
    "ledger.instruments.bills": "ledger.instruments.bonds",
    "ledger.instruments.sukuk": "ledger.instruments.bonds",
    "ledger.sukuk": "ledger.instruments.bonds",
    "ledger.transactions.base": "ledger.values.bodies",
    "ledger.transactions.governance": "ledger.transactions",
    "ledger.transactions.parties": "ledger.transactions",
    "ledger.transactions.payments": "ledger.transactions",
    "ledger.transactions.retail": "ledger.transactions",
    "ledger.transactions.securities": "ledger.transactions",
    "ledger.transfer": "ledger.settlement.payments",
    "observer_roster": "observer",
}

alias_modules("nodes", MOVED)
