"""The groups in which an error lists the methods of a party, simulated or deployed."""

from typing import Final

from scenarios.verbs.table import BUSINESS, GOVERNANCE

PARTY_GROUPS: Final = {
    "business": BUSINESS,
    "governance": GOVERNANCE,
    "transactions": ("submit", "submit_all", "send", "wait"),
    "queries": ("balance", "receipt", "statement"),
}
