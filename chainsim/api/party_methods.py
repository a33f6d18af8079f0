"""Groups the methods of a party (a bank or other institution), simulated or deployed.

If a user calls a method that doesn't exist, the error lists the real ones under these headings.
``BUSINESS`` has the actions with assets, such as ``pay``; ``GOVERNANCE`` changes who takes part.
"""

from typing import Final

from scenarios.verbs.table import BUSINESS, GOVERNANCE

PARTY_GROUPS: Final = {
    "business": BUSINESS,
    "governance": GOVERNANCE,
    "transactions": ("submit", "submit_all", "send", "wait"),
    "queries": ("balance", "receipt", "statement"),
}
