"""``script``: named parties send given transactions at given times.

Besides planning its steps, a ``Script`` tells other workloads what it will do, such as which series
(securities) it defines. Many of those methods run before validation, when a value that the loader
could not read is still a placeholder. They guard against that with two helpers:
``is_fully_converted(value)`` is true if a value has no such placeholder, and ``entries`` yields the
readable items of an array.
"""

import datetime
from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from nodes.ledger.issuance.series import SeriesDefine, series_from_body
from nodes.ledger.outcomes.current_prices import PRICING_TYPES
from nodes.ledger.transactions import Body, Reference, Transaction, decode
from nodes.ledger.values.codes import E_SCHEMA, OK
from nodes.ledger.values.records import Series
from scenarios.errors import ScenarioError, unknown
from scenarios.support.keys import Keys
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.tables.genesis_spec import PartyId
from scenarios.tables.table import NodeName, Table
from scenarios.values.units import Time, takes_file
from scenarios.verbs.register import REGISTERED_TYPES, PlannedChange
from scenarios.verbs.spec import ANY_CODE
from scenarios.verbs.surroundings import PricingStep
from scenarios.workload.approvals import Approving, approved, approving_of
from scenarios.workload.base import (
    Context,
    Definition,
    Ordering,
    Submission,
    Workload,
    size_problems,
)
from scenarios.workload.bodies import (
    CODES,
    KEY_OWNERS,
    Report,
    decode_out_of_range,
    read_body,
    stated_units,
    write_body,
)

ORDERINGS: Final[dict[bool | None, Ordering]] = {None: "usual", True: "round", False: "none"}
"""The ordering rule for each value of a step's ``wait``."""


class Step(Table, frozen=True, kw_only=True, rename={"from_": "from"}):
    """One scripted transaction."""

    at: Time
    """The virtual time at which the transaction is sent."""
    from_: PartyId
    """The sending party: one of genesis, or one that a script or a verb registers."""
    tx: str
    """The transaction type, such as TRANSFER; docs/fields/transactions.md lists all."""
    body: dict[str, Any] = {}  # noqa: RUF012 - msgspec copies it
    """The fields of the transaction."""
    cosigners: tuple[PartyId, ...] = ()
    """The parties that co-sign the transaction."""
    expiry_height: Annotated[int, msgspec.Meta(ge=0, lt=2**62)] = 0
    """The number of the last block in which the transaction may execute; 0: no limit."""
    expect_code: str | None = None
    """The expected receipt code, or ``any``. Left out: a refusal fails the run. With E_SCHEMA,
    values in ``body`` may be out of range."""
    wait: bool | None = None
    """``false``: the step is sent at its time, whatever has happened, and no step waits for it.
    ``true``: it waits for all earlier steps, and all later ones wait for it. Left out: it waits for
    earlier steps on the same trade or accounts. Administrative steps, such as a freeze or a coupon,
    behave as with ``true``. Other parties' business doesn't wait for a restrictive
    order, such as a freeze, unless one of the two steps has ``true``."""
    units: Annotated[tuple[str, ...], msgspec.Meta(max_length=8)] | None = None
    """The currency or series of amounts that ``body`` gives as bare minor units."""
    reference: Reference | None = None
    """An idempotency key: the ledger refuses the sender's later transactions with the same key as
    duplicates (E_DUP)."""
    approvals: Approving | None = None
    """Co-signatures that are given in advance, can be used once, and have a deadline."""
    via: NodeName | None = None
    """The transaction's only entry node."""

    @property
    def may_succeed(self) -> bool:
        return self.expect_code in (None, OK, ANY_CODE)


class Script(Workload, frozen=True, kw_only=True, tag="script"):
    """An explicit list of transactions, sent in order of ``at``.

    A KEY_ROTATE step needs no body, and must be the party's last transaction. A KEY_RECOVER without
    ``public_key`` locks out the party's client, or restores its original key if an earlier step
    replaced that. The steps of a locked-out client fail with the reason ``key-replaced``.

    Expectations and other workloads may name a series from an earlier SERIES_DEFINE, unless that
    step expects a refusal. The ``coupons`` workload can pay such a series from the next business
    day.
    """

    NEEDS_DAYS = False

    steps: Annotated[tuple[Step, ...], takes_file("steps")]
    """The transactions, in any order."""

    def transactions(self, context: Context) -> Iterator[tuple[Step, Body]]:
        """Each step with its transaction, in the order of ``steps``; requires a valid workload."""

        def fail(path: str, message: str) -> None:
            raise AssertionError(f"{path}: {message}")

        for step in self.steps:
            completed = _with_country(_with_recovered_key(step, context), context)
            body = _body_of(completed, context.keys, fail)
            assert body is not None
            yield step, body

    def submissions(self, context: Context) -> Iterator[Submission]:
        planned = enumerate(self.transactions(context))
        for index, (step, body) in sorted(planned, key=lambda item: item[1][0].at):
            stated = stated_units(step.tx, step.body, context.genesis.rules_version)
            units = (*stated, *(step.units or ())) or msgspec.UNSET
            transaction = Transaction(
                body, step.expiry_height, units, step.reference or msgspec.UNSET
            )
            if step.approvals:
                transaction = approved(transaction, step.from_, step.approvals, context, index)
            yield Submission(
                step.at,
                step.from_,
                step.tx,
                transaction.encode(),
                step.cosigners,
                "" if step.expect_code == ANY_CODE else step.expect_code or "",
                f"steps[{index}]",
                ordering=ORDERINGS[step.wait],
                via=step.via or "",
                may_be_refused=step.expect_code == ANY_CODE,
            )

    def holidays(self, first: datetime.date) -> Iterator[datetime.date]:
        """Yield the dates after ``first`` that a step declares to be holidays."""
        for step in self._accepted("HOLIDAYS_ADD"):
            dates = step.body.get("dates")
            if isinstance(dates, list):
                for day in dates:
                    if type(day) is datetime.date and day > first:
                        yield day

    def openings(self) -> Iterator[tuple[int, datetime.date]]:
        """Yield (time, date) for each business day that a step opens."""
        for step in self._accepted("DAY_OPEN"):
            if type(day := step.body.get("date")) is datetime.date:
                yield step.at, day

    def definitions(self, keys: Keys) -> Iterator[Definition]:
        """Yield the series (bonds, bills or commodities) that the steps define."""
        for step in self._accepted("SERIES_DEFINE"):
            if isinstance(body := _body_of(step, keys, lambda *_: None), SeriesDefine):
                yield Definition(series_from_body(body), step.at)

    def register_changes(self, context: Context) -> Iterator[PlannedChange]:
        return self.changes(context.keys)

    def changes(self, keys: Keys) -> Iterator[PlannedChange]:
        """Yield the steps that change parties, accounts, licences or validators if they succeed."""
        return self._changes_of(keys, *REGISTERED_TYPES)

    def reports(self, keys: Keys) -> Iterator[PlannedChange]:
        """Yield the steps in which a vault reports its stock, unless they expect a refusal."""
        return self._changes_of(keys, "VAULT_REPORT")

    def _changes_of(self, keys: Keys, *types: str) -> Iterator[PlannedChange]:
        """Yield the valid steps of some transaction types, unless they expect a refusal."""
        for step in self._accepted(*types):
            if (body := _body_of(step, keys, lambda *_: None)) is not None:
                yield PlannedChange(step.at, step.from_, body, f"a scripted {step.tx}")

    def planned(self, keys: Keys, *, are_ordered: bool) -> Iterator[PlannedChange]:
        """Yield the steps that take part in the ordering of steps if ``are_ordered``, and otherwise
        those that opt out of it with ``wait = false``.

        Steps that expect a refusal are included. May be called before validation.
        """
        for _, step in entries("steps", self.steps, Step):
            if not is_fully_converted(step) or (step.wait is not False) != are_ordered:
                continue
            if (body := _body_of(step, keys, lambda *_: None)) is not None:
                yield PlannedChange(step.at, step.from_, body)

    def serviced(self) -> Iterator[object]:
        """Yield the ids of the series whose coupons or redemption the script pays itself."""
        for step in self._accepted("COUPON_DECLARE", "COUPON_PAY", "REDEEM"):
            yield step.body.get("series")

    def attested(self) -> Iterator[object]:
        """Yield the ids of the commodity series whose stock a vault attests in the script."""
        for step in self._accepted("VAULT_ATTEST"):
            yield step.body.get("series")

    def fixes_price(self, context: Context, commodity: str, day: int) -> bool:
        """Whether a step fixes a commodity's price on the business day with this number."""
        days = context.planned_days or context.timetable(0)
        return any(
            step.body.get("metal") == commodity and days.number_at(step.at) == day
            for step in self._accepted("PRICE_FIX")
            # A step that was typed into a run can't take back the fixing of an earlier issue.
            if not (step.wait is False and step.expect_code == ANY_CODE)
        )

    def price_fixings(self, context: Context) -> Iterator[PlannedChange]:
        return self._changes_of(context.keys, "PRICE_FIX")

    def pricing_steps(self, context: Context, series: Series) -> Iterator[PricingStep]:
        for at_us, sender, body, *_ in self._changes_of(context.keys, "RATE_FIX", *PRICING_TYPES):
            yield PricingStep(at_us, sender, body)

    def rate_fixings(self, context: Context) -> Iterator[PricingStep]:
        for at_us, sender, body, *_ in self._changes_of(context.keys, "FX_FIX"):
            yield PricingStep(at_us, sender, body)

    def registrations(self) -> Iterator[tuple[str, Step]]:
        """Yield each party that a step tries to register, with that step."""
        for _, step in entries("steps", self.steps, Step):
            if step.tx == "PARTY_REGISTER" and isinstance(step.body, dict):
                party = step.body.get("id")
                if isinstance(party, str):
                    yield party, step

    def key_changes(self, party: str) -> Iterator[Step]:
        """Yield the steps that give a party a key, unless they expect a refusal."""
        for step in self._accepted("KEY_ROTATE", *KEY_OWNERS):
            is_rotation = step.tx == "KEY_ROTATE"
            if party == (step.from_ if is_rotation else step.body.get(KEY_OWNERS[step.tx])):
                yield step

    def _accepted(self, *types: str) -> Iterator[Step]:
        """The well-formed steps of some transaction types, except those that expect a refusal."""
        for _, step in entries("steps", self.steps, Step):
            if step.tx in types and is_fully_converted(step) and step.may_succeed:
                yield step

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        # Parties come from the genesis, from other workloads, or from a scripted registration. The
        # last kind are ``newcomers``: they can sign only once registered, and with a known key.
        parties = dict.fromkeys(party.id for party in context.genesis.parties)
        newcomers: dict[str, list[Step]] = {}
        for script in context.workloads:
            parties |= dict.fromkeys(script.registers())
            if isinstance(script, Script):
                for party, registration in script.registrations():
                    newcomers.setdefault(party, []).append(registration)
        known = parties | dict.fromkeys(newcomers)
        for base, step in entries("steps", self.steps, Step):
            named = [(f"{base}.from", step.from_)]
            named += entries(f"{base}.cosigners", step.cosigners, str)
            if isinstance(step.approvals, Approving):
                named += entries(f"{base}.approvals.by", step.approvals.by, str)
            for path, party in named:
                yield from unknown(path, "party", party, known)
                if is_fully_converted(step) and party in newcomers and party not in parties:
                    yield from _newcomer_problems(path, party, step, newcomers[party])
            if is_fully_converted(step.at) and step.at > context.end_us:
                yield ScenarioError(
                    f"{base}.at", "this time is after the end of the run; raise duration"
                )
            yield from unknown(f"{base}.expect_code", "code", step.expect_code, (*CODES, ANY_CODE))
            if is_fully_converted(step.tx):
                yield from _body_problems(step, base, context)


def _newcomer_problems(
    path: str, party: str, step: Step, registrations: list[Step]
) -> Iterator[ScenarioError]:
    """Report a step that a party can't sign, although a script registers that party."""
    if not all(map(is_fully_converted, registrations)):
        return
    earlier = [entry for entry in registrations if entry.at <= step.at]
    if not earlier:
        yield ScenarioError(path, f'"{party}" is registered only later; move this step after that')
    elif all("public_key" in entry.body for entry in earlier):
        problem = f'the run has no private key for "{party}"'
        yield ScenarioError(path, f"{problem}; leave public_key out of its PARTY_REGISTER")


def _body_problems(step: Step, base: str, context: Context) -> list[ScenarioError]:
    errors: list[ScenarioError] = []

    def report(path: str, message: str) -> None:
        errors.append(ScenarioError(f"{base}.{path}", message))

    if (body := _body_of(step, context.keys, report)) is not None and not errors:
        errors += size_problems(f"{base}.body", body, "split it into several steps")
    return errors


def _has_original_key(party: str, recovery: Step, context: Context) -> bool:
    """Whether a party has its original key when the step ``recovery`` is sent."""
    scripts = (workload for workload in context.workloads if isinstance(workload, Script))
    changes = (step for script in scripts for step in script.key_changes(party))
    original, has_original = context.keys.party(party).public_key.hex(), True
    for step in sorted(changes, key=lambda step: step.at):
        if step is recovery or step.at > recovery.at:
            break
        if step.tx == "KEY_ROTATE":
            has_original = False
        elif "public_key" in step.body:
            has_original = step.body["public_key"] == original
        elif step.tx == "KEY_RECOVER":
            has_original = not has_original
    return has_original


def _with_recovered_key(step: Step, context: Context) -> Step:
    """Give a KEY_RECOVER that states no key a new one. If the party's original key has been
    replaced, the step is left as it is, and so restores that key."""
    if step.tx != "KEY_RECOVER" or "public_key" in step.body or not step.may_succeed:
        return step
    if not _has_original_key(step.body["party"], step, context):
        return step
    key = context.keys.recovered(step.body["party"], step.at).public_key
    return msgspec.structs.replace(step, body={**step.body, "public_key": key.hex()})


def _with_country(step: Step, context: Context) -> Step:
    """Gives a PARTY_REGISTER the scenario's country, unless the step states one."""
    if step.tx != "PARTY_REGISTER":
        return step
    return msgspec.structs.replace(step, body={"country": context.country, **step.body})


def _body_of(step: Step, keys: Keys, report: Report) -> Body | None:
    """Converts a step's fields to a transaction body, and passes each error to ``report``."""
    fields = step.body
    if step.tx == "KEY_ROTATE" and is_fully_converted(fields) and is_fully_converted(step.from_):
        fields = {"new_public_key": keys.successor(step.from_).public_key.hex(), **fields}
    return read_body(step.tx, fields, keys, report, in_range=step.expect_code != E_SCHEMA)


def step_of(submission: Submission, keys: Keys | None = None) -> Step:
    """Convert a planned submission to a script step. With ``keys``, the step omits each public key
    that the loader would fill in anyway. Keys depend on the seed, so the step then stays valid
    under another seed."""
    transaction = decode(submission.operation)
    code = None if transaction else E_SCHEMA
    transaction = transaction or decode_out_of_range(submission.operation)
    converted = step(submission.at_us, submission.party, transaction, submission.cosigners)
    body = converted.body
    if keys is not None:
        # The default key of a KEY_RECOVER depends on the other steps, so its key always stays.
        owner = body.get("id") if converted.tx == "PARTY_REGISTER" else None
        default_keys = [("new_public_key", keys.successor(converted.from_).public_key.hex())]
        if owner:
            default_keys.append(("public_key", keys.party(owner).public_key.hex()))
        body = dict(item for item in body.items() if item not in default_keys)
    assert submission.verb is None, "a script would send the step even if its verb had failed"
    wait = next((key for key, rule in ORDERINGS.items() if rule == submission.ordering), None)
    via = submission.via or None
    return msgspec.structs.replace(converted, body=body, expect_code=code, wait=wait, via=via)


def step(at_us: int, party: str, transaction: Transaction, cosigners: tuple[str, ...] = ()) -> Step:
    """Build the script step that sends ``transaction``, in the notation of scenario files."""
    return Step(
        at=at_us,
        from_=party,
        tx=transaction.type,
        body=write_body(transaction.body),
        cosigners=cosigners,
        expiry_height=transaction.expiry_height,
        units=transaction.units or None,
        reference=transaction.reference or None,
        approvals=approving_of(transaction),
    )
