"""``onboarding``: takes exchanges from a no-objection certificate to a licence and first clients.

This workload plans the transactions of Pakistan's licensing of crypto exchanges (virtual-asset
service providers, the role ``vasp``). A no-objection certificate (NOC) is the regulator's
preliminary approval.
"""

from collections.abc import Iterator
from typing import Annotated

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import EXCHANGE, LICENSOR, MINISTRY, REGISTRAR
from scenarios.errors import ScenarioError, unknown
from scenarios.syntax.conversion import is_fully_converted
from scenarios.tables.genesis_spec import Country, PartyId
from scenarios.values.derived_ids import MAX_ID_LENGTH, fitted_id
from scenarios.values.units import Duration, Time
from scenarios.verbs.register import PlannedChange, licensing_steps
from scenarios.workload.base import Context, Submission, Workload

ROLES = (MINISTRY, LICENSOR, REGISTRAR)
"""The authorities that take part: ministry of finance, licensing authority, company registrar."""
STARTS = ("NONE", "NOC_GRANTED")
"""Licence states from which onboarding begins."""


class Onboarding(Workload, frozen=True, kw_only=True, tag="onboarding"):
    """Takes exchanges through licensing in parallel, one stage every ``step``.

    If necessary, the authorities first put the regulations in force and grant no-objection
    certificates. Each exchange then registers with the anti-money-laundering system (goAML), founds
    a local company, applies for its licence and gets it. Finally, it registers customers and opens
    their accounts.
    """

    NEEDS_DAYS = False

    start: Time = 1_000_000
    """When the first step is sent."""
    step: Duration = 3_000_000
    """The time from one step to the next."""
    exchanges: tuple[PartyId, ...] = ()
    """The exchanges to license. Left out: all whose licence state is NONE or NOC_GRANTED."""
    clients: Annotated[int, msgspec.Meta(ge=0, le=1_000)] = 0
    """The number of customers that each exchange registers, named ``EXCHANGE-client-1`` and so
    on."""
    country: Country | None = None
    """The customers' country of residence. Left out: ``genesis.country``."""

    def applicants(self, context: Context) -> tuple[str, ...]:
        """The exchanges that this workload licenses."""
        unlicensed = tuple(
            p.id for p in context.genesis.parties if p.role == EXCHANGE and p.licence in STARTS
        )
        return self.exchanges or unlicensed

    def submissions(self, context: Context) -> Iterator[Submission]:
        mof, pvara = context.sender(MINISTRY), context.sender(LICENSOR)
        at_us = self.start
        if not context.genesis.regulations_commenced:
            yield Submission.of(at_us, mof, tx.RegulationsCommence(), pvara)
            at_us += self.step
        for stage in filter(None, self._stages(context)):
            for party, body in stage:
                yield Submission.of(at_us, party, body)
            at_us += self.step

    def register_changes(self, context: Context) -> Iterator[PlannedChange]:
        """Yield the changes that this workload will make to licences, parties and accounts."""
        # This runs before validation, so some field may have failed to parse.
        if not is_fully_converted(self) or any(self.problems(context)):
            return
        for step in self.submissions(context):
            if transaction := tx.decode(step.operation):
                yield PlannedChange(step.at_us, step.party, transaction.body)

    def _stages(self, context: Context) -> Iterator[list[tuple[str, tx.AnyBody]]]:
        """Yield the (sender, body) pairs of each stage after regulations have commenced."""
        licences = {party.id: party.licence for party in context.genesis.parties}
        names = self.applicants(context)
        # `licensing_steps` lists one exchange's steps as (role, body); the zip regroups them by
        # stage.
        for number, stage in enumerate(zip(*map(licensing_steps, names), strict=True)):
            # Only the first stage, the no-objection certificate, may be done already.
            yield [
                (context.sender(role), body)
                for name, (role, body) in zip(names, stage, strict=True)
                if number > 0 or licences[name] == "NONE"
            ]
        max_length = MAX_ID_LENGTH - len("/main")  # An account's id begins with its owner's.
        clients = [
            (name, fitted_id(name, f"-client-{k + 1}", max_length))
            for name in names
            for k in range(self.clients)
        ]

        def registration(id_: str) -> tx.PartyRegister:
            key = context.keys.party(id_).public_key
            country = self.country or context.country
            return tx.PartyRegister(id=id_, role="investor", public_key=key, country=country)

        yield [(name, registration(id_)) for name, id_ in clients]
        yield [(name, tx.AccountOpen(id=f"{id_}/main", owner=id_)) for name, id_ in clients]

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        yield from context.role_problems(*ROLES)
        known = {p.id: p for p in context.genesis.parties}
        for index, name in enumerate(self.exchanges):
            party = known.get(name)
            if party is None:
                yield from unknown(f"exchanges[{index}]", "party", name, known)
            elif party.role != EXCHANGE or party.licence not in STARTS:
                what = f'"{name}" is not an exchange that is still applying for a licence'
                yield ScenarioError(f"exchanges[{index}]", what)
        if not self.applicants(context):
            yield ScenarioError("", "genesis has no exchange that is still applying for a licence")
        if self.start + 8 * self.step > context.duration_us:
            yield ScenarioError(
                "step", "the last step would come after the end of the run; raise duration"
            )
