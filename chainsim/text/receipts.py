"""Formats receipts for display; their stored details are hashed and use minor units."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cached_property
from typing import Final

from msgspec.structs import asdict

from chainsim.text.amounts import Units, scenario_units, unit_of
from nodes.ledger import details
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.validation import explained_problems
from nodes.ledger.issuance.series import from_body
from nodes.ledger.later_rules import advice
from nodes.ledger.transactions import AuctionOpen, Body, DvpPropose, Money, SeriesDefine, decode
from nodes.ledger.versions import LATEST_RULES
from scenarios.keys import Keys
from scenarios.market.genesis import (
    make_genesis,
    rules_version,
)
from scenarios.schema import Scenario
from scenarios.workload import Submission


def readable(detail: str, units: Units, subject: str = "") -> str:
    """A receipt's detail with amounts in major units, or marked if their unit is unknown.
    ``subject`` is the asset that the transaction is about."""
    parsed = details.parse(detail)
    if parsed is None:
        return detail
    template, fields = parsed
    asset = fields.asset or subject
    if not units.knows(asset):
        return f"{detail} (in minor units)"
    first, other = (units.text(it, asset) for it in (fields.amount, fields.other))
    wording = template.wording
    if template.unit:  # A formatted amount names its own unit.
        wording = wording.replace(f" {template.unit}", "")
    return wording.format_map(asdict(fields) | {"amount": first, "other": other})


class Refusals:
    """Formats the details of a run's refused transactions, with amounts in major units."""

    def __init__(self, scenario: Scenario, plan: Iterable[Submission]) -> None:
        self._scenario: Final = scenario
        known = scenario_units(scenario)
        self._series: Final = dict(known.series)
        self._units: Final = Units(self._series, known.decimals)
        self._auctioned: Final[dict[str, str]] = {}
        self._traded: Final[dict[str, str]] = {}
        for submission in plan:
            if submission.type in ("SERIES_DEFINE", "AUCTION_OPEN", "DVP_PROPOSE"):
                self._learn(_body(submission))

    def _learn(self, body: Body | None) -> None:
        if isinstance(body, SeriesDefine):
            self._series.setdefault(body.id, unit_of(body))
        elif isinstance(body, AuctionOpen):
            self._auctioned.setdefault(body.id, body.series)
        elif isinstance(body, DvpPropose):
            self._traded.setdefault(body.id, body.delivery.amount.asset)

    def readable(self, detail: str, submission: Submission) -> str:
        """The ``detail`` with which the ledger refused ``submission``, in major units, and any
        change of terms or upgrade of the rules that it needs."""
        body = _body(submission)
        money = body.delivery.amount if isinstance(body, DvpPropose) else getattr(body, "amount", 0)
        subject = (
            (money.asset if isinstance(money, Money) else getattr(body, "series", ""))
            or self._auctioned.get(getattr(body, "auction", ""))
            or self._traded.get(getattr(body, "id", ""), "")
        )
        text = readable(detail, self._units, subject)
        if isinstance(body, SeriesDefine):
            problems = explained_problems(from_body(body))
            text = next((str(problem) for problem in problems if problem.detail == detail), text)
        return "; ".join(filter(None, (text, self.upgrade(detail, submission))))

    def upgrade(self, detail: str, submission: Submission) -> str:
        """The upgrade that ``submission`` needs, if old rules caused its refusal; else empty."""
        sent = decode(submission.operation)
        if sent is None or rules_version(self._scenario) == LATEST_RULES:
            return ""
        return advice(self._genesis, submission.party, sent, detail)

    @cached_property
    def _genesis(self) -> Genesis:
        return make_genesis(self._scenario, Keys(self._scenario.seed, "fast"))


def _body(submission: Submission) -> Body | None:
    transaction = decode(submission.operation)
    return transaction.body if transaction else None
