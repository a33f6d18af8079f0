"""Released import paths of modules that have moved within ``nodes``."""

from typing import Final

from consensus.module_aliases import alias_modules

MOVED: Final = {
    "ledger.act": "ledger.context",
    "ledger.allotment": "ledger.issuance.allotment",
    "ledger.auction": "ledger.issuance.auction",
    "ledger.auction_book": "ledger.issuance.auction_book",
    "ledger.auction_outcome": "ledger.issuance.auction_outcome",
    "ledger.auction_report": "ledger.issuance.auction_report",
    "ledger.bills": "ledger.instruments.bonds",
    "ledger.bodies_issue": "ledger.transactions",
    "ledger.bodies_money": "ledger.transactions",
    "ledger.bodies_standing": "ledger.transactions",
    "ledger.bonds": "ledger.instruments.bonds",
    "ledger.cash": "ledger.settlement.payments",
    "ledger.claims": "ledger.compliance.claims",
    "ledger.commodity": "ledger.issuance.commodity",
    "ledger.compliance.access": "ledger.access",
    "ledger.compliance.units": "ledger.units",
    "ledger.coupons": "ledger.servicing.coupons",
    "ledger.days": "ledger.servicing.days",
    "ledger.entitlement": "ledger.settlement.entitlement",
    "ledger.evidence": "ledger.governance.evidence",
    "ledger.federal_assets": "ledger.issuance.series",
    "ledger.licensing": "ledger.compliance.licensing",
    "ledger.instruments.bills": "ledger.instruments.bonds",
    "ledger.instruments.sukuk": "ledger.instruments.bonds",
    "ledger.metals": "ledger.instruments.metals",
    "ledger.parties": "ledger.compliance.parties",
    "ledger.pricing": "ledger.instruments.pricing",
    "ledger.programme": "ledger.compliance.programme",
    "ledger.redemption": "ledger.servicing.redemption",
    "ledger.restraint": "ledger.settlement.restraint",
    "ledger.schedule": "ledger.instruments.schedule",
    "ledger.sealed_bids": "ledger.issuance.sealed_bids",
    "ledger.series": "ledger.issuance.series",
    "ledger.sukuk": "ledger.instruments.bonds",
    "ledger.transactions.base": "ledger.bodies",
    "ledger.transactions.governance": "ledger.transactions",
    "ledger.transactions.parties": "ledger.transactions",
    "ledger.transactions.payments": "ledger.transactions",
    "ledger.transactions.retail": "ledger.transactions",
    "ledger.transactions.securities": "ledger.transactions",
    "ledger.transfer": "ledger.settlement.payments",
    "ledger.validators": "ledger.governance.validators",
    "observer_roster": "observer",
}

alias_modules("nodes", MOVED)
