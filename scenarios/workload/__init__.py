"""The catalogue of workloads, which plan the clients' transactions before the run.

A *workload* is one ``[[workload]]`` table of a scenario, such as random transfers or an auction.
Start at ``base``, and then read ``transfers``. ``scenarios.plan.submissions`` collects each
workload's ``submissions()``, and ``chainsim.simulation.dispatch`` sends them. By then, the loader
has expanded repeated auctions (``scenarios.loading.programmes``). If the market has opening hours,
the default times of ``coupons``, ``offer`` and ``onboarding`` count from the opening
(``scenarios.loading.user_notation.default_times``).

To add a workload:

1. Write a subclass of ``Workload`` with its scenario fields, ``submissions()`` and ``problems()``,
   and list it in ``WORKLOADS``. Bulk load overrides ``ordering()``. Give it a section in
   docs/reference/verbs-and-workloads.md, whose block is generated from its docstrings.
2. Test it, and add a wrong file to ``tests/wrong_scenarios/``.
3. Add a row to ``tools/growth/rows.py``, and check with ``python -m tools.growth ROW`` that its
   cost is linear.
"""

from typing import Final

from scenarios.workload.auction import Auction
from scenarios.workload.base import Submission, Workload
from scenarios.workload.calls import Calls
from scenarios.workload.commodity import Commodity
from scenarios.workload.coupons import Coupons
from scenarios.workload.days import Days
from scenarios.workload.dvp import Dvp
from scenarios.workload.evidence import EvidenceDesk
from scenarios.workload.intraday_credit import IntradayCredit
from scenarios.workload.log import Log
from scenarios.workload.market import Market
from scenarios.workload.offer import Offer
from scenarios.workload.onboarding import Onboarding
from scenarios.workload.prices import Prices
from scenarios.workload.requests import Requests
from scenarios.workload.script import Script
from scenarios.workload.trades import Trades
from scenarios.workload.transfers import Transfers
from scenarios.workload.verbs import Verbs

__all__ = ["WORKLOADS", "Submission", "Workload"]

WORKLOADS: Final[dict[str, type[Workload]]] = {
    "script": Script,
    "verbs": Verbs,
    "log": Log,
    "transfers": Transfers,
    "days": Days,
    "auction": Auction,
    "offer": Offer,
    "coupons": Coupons,
    "dvp": Dvp,
    "trades": Trades,
    "intraday-credit": IntradayCredit,
    "commodity": Commodity,
    "prices": Prices,
    "onboarding": Onboarding,
    "evidence": EvidenceDesk,
    "market": Market,
    "requests": Requests,
    "calls": Calls,
}
"""The workload class for each ``kind`` in ``[[workload]]``."""
