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
    "ledger.bills": "ledger.instruments.bills",
    "ledger.bonds": "ledger.instruments.bonds",
    "ledger.cash": "ledger.settlement.cash",
    "ledger.claims": "ledger.compliance.claims",
    "ledger.commodity": "ledger.issuance.commodity",
    "ledger.coupons": "ledger.servicing.coupons",
    "ledger.days": "ledger.servicing.days",
    "ledger.entitlement": "ledger.servicing.entitlement",
    "ledger.evidence": "ledger.compliance.evidence",
    "ledger.federal_assets": "ledger.issuance.federal_assets",
    "ledger.identifiers": "ledger.compliance.identifiers",
    "ledger.licensing": "ledger.compliance.licensing",
    "ledger.metals": "ledger.instruments.metals",
    "ledger.parties": "ledger.compliance.parties",
    "ledger.pricing": "ledger.instruments.pricing",
    "ledger.programme": "ledger.issuance.programme",
    "ledger.redemption": "ledger.servicing.redemption",
    "ledger.restraint": "ledger.compliance.restraint",
    "ledger.schedule": "ledger.instruments.schedule",
    "ledger.sealed_bids": "ledger.issuance.sealed_bids",
    "ledger.series": "ledger.issuance.series",
    "ledger.sukuk": "ledger.instruments.sukuk",
    "ledger.transfer": "ledger.settlement.transfer",
    "ledger.validators": "ledger.compliance.validators",
}

alias_modules("nodes", MOVED)
