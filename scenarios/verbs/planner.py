"""Expands each verb of a scenario into transactions, and gives them their times and order.

A *verb* is one action, such as ``{ pay = "10 USD", from = "alice", to = "bob" }``. Its module in
``scenarios.verbs.kinds`` builds its transactions (*parts*): one for a payment, three for a sale.
The planner adds what depends on other verbs: an id, a time for each part, and whether the verb
repeats an earlier one with the same *reference* (idempotency key). It sends nothing. In the run,
the *dispatcher* hands each part to its sender's client.

Consensus may order concurrent requests in any way, so Bob could spend Alice's payment before it
arrives. The dispatcher therefore holds a verb back; ``chainsim.simulation.dispatch.verb_waits``
says for what. A verb without a time (``at``), or with ``wait = true``, is *strict*. All verbs but
those with ``wait = false`` are *ordered*.

A *series* is a bond, a bill or a commodity token, and the verb ``issue`` creates new units of one.
"""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.values.quotes import has_fine_rate
from scenarios.values.units import show_duration
from scenarios.verbs.cash_accounts import CashAccounts
from scenarios.verbs.credentials import Credentials
from scenarios.verbs.declaration import Planning, Request
from scenarios.verbs.governance import Governance
from scenarios.verbs.issues import Issues
from scenarios.verbs.names import Names
from scenarios.verbs.parts import Part
from scenarios.verbs.planned_terms import DueVerb, PlannedTerms, sets_quote
from scenarios.verbs.price_day import with_price_day
from scenarios.verbs.register import REGISTERED_TYPES, PlannedChange
from scenarios.verbs.reports import Reports
from scenarios.verbs.spec import PlannedVerb, Purchase, Verb, VerbError
from scenarios.verbs.surroundings import Surroundings
from scenarios.verbs.table import GOVERNANCE, VERBS


class Expansion(NamedTuple):
    """A verb, and its transactions in their order."""

    verb: PlannedVerb
    parts: list[Part]


class Planner:
    """Plans the verbs of one run. A verb depends only on those that were planned before it, so one
    that is added to a running simulation gets the same transactions as it does in a file."""

    def __init__(self, surroundings: Surroundings) -> None:
        self.start_us: Final = surroundings.ready_us(0)
        """The time at which the first verb begins, if it states none."""
        self.names: Final = Names(surroundings.genesis, surroundings.series)
        self.notes: Final[list[tuple[Verb, str]]] = []
        """Messages for a verb's author about choices of the planner that may come as a surprise."""
        self.cash_accounts: Final = CashAccounts(surroundings, self.names)
        self.governance: Final = Governance(surroundings, self.names)
        self.reports: Final = Reports(surroundings, self.names, self.governance)
        self.terms: Final = PlannedTerms(surroundings, self.names)
        self.quoting: Final[list[DueVerb]] = []
        """The verbs so far that set a price, a coupon or a rate, even if they had an error."""
        self._issues: Final = Issues(
            surroundings, self.names, self.cash_accounts, self.reports, self.terms, self.notes
        )
        credentials = Credentials(surroundings.genesis, self.names, self.governance)
        self._planning: Final = Planning(
            surroundings,
            self.names,
            self.cash_accounts,
            self._issues,
            self.governance,
            credentials,
            self.terms,
        )
        self._foreseen: Final[list[Verb]] = []
        """Governance verbs (changes of parties, licences or validators) that ``foresee`` has
        announced and planning has not reached yet. The latest comes first."""
        self._counts: Final[Counter[str]] = Counter()
        """Name of a verb -> how many have been planned. It numbers ids such as ``pay-3``."""
        self._postponed_us: Final[dict[int, int]] = {}
        """Business day -> the time to which a verb was postponed until that day's fixings. Later
        ordered verbs of the day begin no earlier."""
        self._taken_us: Final[dict[int, int]] = {}
        """Each microsecond that an ordered transaction occupies -> the next one to try instead."""
        self._delivered_us: Final[dict[tuple[str, str], int]] = {}
        """(account, series) -> when the first issue without an ``at`` delivers that holding."""
        self._referenced: Final[dict[tuple[str, str], Expansion]] = {}
        """(owner, reference) -> the first verb that has used that reference."""

    def foresee(self, verbs: Sequence[Verb]) -> None:
        """Announce the verbs of a workload that is planned later.

        Workloads (the entries of ``[[workload]]``) are planned one after the other, but run side by
        side. A verb that is planned later may thus take effect earlier.
        """
        self._issues.foresee(verbs)
        self.reports.foresee(verbs)
        for verb in verbs:
            if verb.at is not None and any(getattr(verb, kind) for kind in GOVERNANCE):
                self._foreseen.insert(0, verb)
        self._foreseen.sort(key=lambda verb: -(verb.at or 0))

    def _apply_announced_verbs(self, until_us: int) -> None:
        """Apply the announced governance verbs that begin before ``until_us`` to the predicted
        state. For example, a validator that they admit must co-sign later membership changes."""
        while self._foreseen and (at_us := self._foreseen[-1].at or 0) < until_us:
            verb = self._foreseen.pop()
            with suppress(VerbError):  # The verb's own workload reports it.
                self.governance.on_planned(verb, self._parts(verb, "", at_us), at_us)

    def note(self, at_us: int, sender: str, body: tx.Body) -> None:
        """Take account of a transaction that is added to a running network outside any verb."""
        change = PlannedChange(at_us, sender, body)
        self.cash_accounts.note(change)
        if tx.TYPES[type(body)] in REGISTERED_TYPES:
            self.governance.note(change)

    def note_fixing(self, verb: Verb) -> None:
        """Take account of a ``fix`` that another planner expands: its value, id and time."""
        assert verb.at is not None
        with suppress(VerbError):  # The other planner reports it.
            self.terms.note(DueVerb(verb, verb.at))
        self._counts[verb.kind] += 1
        self._reserve_instant_us(self._planning.surroundings.after_fixings_us(verb.at))

    def plan(self, verb: Verb, default_us: int = 0) -> Expansion:
        """Plan a verb's transactions, beginning at its ``at`` or else at ``default_us``.

        Raises ``VerbError`` for an invalid verb, which then has no effect on later ones.
        """
        kind = VERBS[verb.kind]
        kind.check_fields(verb)
        # From here on, "Bank A" and "bank-a" must count as the same party.
        verb = self._with_ids(verb)
        at_us = default_us if verb.at is None else verb.at
        self._apply_announced_verbs(at_us)
        # Which account an investor's name means depends on the time, since the investor may change
        # its custodian.
        self.names.at_us = at_us
        id_ = f"{verb.kind}-{self._counts[verb.kind] + 1}"
        owner = kind.owner(self._planning, verb)
        planned = PlannedVerb(id_, verb, owner, verb.wait, kind.is_governance, kind.is_payment)
        planned = replace(planned, restrains_series=kind.restrains_series, changes=kind.changes)
        # A reference makes a retry safe: the business happens once, however often it is asked for.
        # The ledger recognises a repeated payment by itself, so both payments are sent. Any other
        # repetition is recognised here, and sends nothing.
        first = self._referenced.get((planned.owner, verb.reference or ""))
        if first is None or (first.verb.is_payment and planned.is_payment):
            expansion = self._expanded(planned, at_us)  # The ledger itself compares two payments.
        else:
            expansion = self._repetition(planned, at_us, first)
        # The id and the reference are used up only here, so that a rejected verb takes neither.
        if verb.reference and first is None:
            self._referenced[planned.owner, verb.reference] = expansion
        self._counts[verb.kind] += 1
        return expansion

    def _with_ids(self, verb: Verb) -> Verb:
        """The verb with ids, such as ``bank-a``, in place of display names, such as "Bank A"."""
        fields = ["from_", "to"]
        if VERBS[verb.kind].subject in ("PARTY", "EXCHANGE"):
            fields.append(verb.kind)
        for field in fields:
            name = getattr(verb, field)
            if name and (id_ := self.names.id_of(name, field.rstrip("_"))) != name:
                verb = replace(verb, **{field: id_})
        return verb

    def _expanded(self, planned: PlannedVerb, at_us: int) -> Expansion:
        """Build and time a verb's transactions, and record what later verbs must know of them."""
        verb = planned.spec
        key = f"{planned.owner}/{verb.reference}"
        if verb.reference and not planned.is_payment and len(key) > tx.MAX_REFERENCE:
            room = tx.MAX_REFERENCE - len(planned.owner) - 1
            raise VerbError("reference", f"expected a reference of at most {room} characters")
        if sets_quote(verb):
            self.quoting.append(DueVerb(verb, at_us))
        untimed = self._parts(verb, planned.id, at_us)
        if verb.reference:
            # The reference goes on the first transaction of the business itself, so that the ledger
            # refuses a used one before anything is reserved. The ledger keeps references by sender.
            # If another party sends for the owner, the reference is prefixed with the owner's id.
            business = (n for n, part in enumerate(untimed) if not _is_preparation(part.body))
            index = next(business, -1)  # The business of a `fix` is the fixing itself.
            is_own = untimed[index].sender == planned.owner
            untimed[index] = replace(untimed[index], reference=verb.reference if is_own else key)
        # The dispatcher needs these facts to decide which verbs wait for each other, when to give a
        # verb up, and whether it has succeeded.
        planned = replace(
            planned,
            # A verb without a time is strict, since only its position says when it should happen.
            wait=True if verb.at is None and verb.wait is None else verb.wait,
            length=len(untimed),
            binding=_parts_until_binding(untimed),
            parties=self._parties(verb),
            commodity=self._minted_commodity(untimed),
            series=self._series(verb),
            purchase=self._purchase(verb, untimed),
            lanes=tuple(dict.fromkeys(part.lane for part in untimed if part.lane)),
        )
        timed = self._timed(planned, untimed, at_us)
        # Who gets a bond's next coupon depends on the day of the sale, and so does its price. A
        # fault may delay the trade, so the proposal may have to state the day that was priced.
        if isinstance(proposal := timed[0].body, tx.DvpPropose) and not proposal.settlement_date:
            # A price that the user stated (``for``) applies on the day for which the sale is
            # finally planned. A computed price is that of the day that was asked for.
            priced_us = at_us if verb.for_ is None else timed[0].at_us
            surroundings, is_ordered = self._planning.surroundings, planned.wait is not False
            proposal, day = with_price_day(surroundings, proposal, priced_us, is_ordered=is_ordered)
            timed[0] = replace(timed[0], body=proposal, priced_on=day)
        if self.names.joins_us:  # Some parties are registered during the run.
            planned = replace(planned, newcomers=self._newcomers(verb, timed))
        # Later verbs are planned against the parties, licences, rules and accounts that this one is
        # expected to leave.
        if planned.is_governance or VERBS[verb.kind].may_upgrade(verb):
            self.governance.on_planned(verb, timed, at_us)
        if sets_quote(verb):
            self.terms.note(DueVerb(verb, at_us))
        for part in timed:
            self.cash_accounts.note(PlannedChange(at_us, part.sender, part.body))
        return Expansion(planned, timed)

    def _parts(self, verb: Verb, id_: str, at_us: int) -> list[Part]:
        """A verb's transactions, not yet timed. The ledger's rules have versions, and a verb that
        needs a later one than is in force gets an upgrade first, or raises ``VerbError``."""
        kind = VERBS[verb.kind]
        if kind.is_governance:
            self.governance.check_names(verb)
        parts = kind.parts(self._planning, Request(verb, id_, at_us))
        version = kind.oldest_rules_for(verb)
        first_version = self._planning.surroundings.genesis.rules_version
        if first_version >= version:
            return parts
        if verb.typed:
            # The verb was typed into a running chain, whose genesis can't change. An earlier
            # upgrade may fail, so every such verb plans one. The dispatcher drops a needless one.
            return [self.governance.upgrade(version, parts[0].sender, at_us), *parts]
        if self.governance.rules_before(at_us) < version:
            is_due_to_field = verb.redemptions or has_fine_rate([verb.per_usd])
            problem = f"{verb if is_due_to_field else kind.name} needs rules version {version}"
            pinned = f"genesis.rules_version is {first_version}"
            remedy = "remove that setting, or send RULES_UPGRADE before this step"
            raise VerbError(kind.name, f"{problem}, but {pinned}; {remedy}")
        return parts

    # References

    def _repetition(self, planned: PlannedVerb, at_us: int, first: Expansion) -> Expansion:
        """Plan a verb whose reference an earlier verb, ``first``, has used. With the same terms it
        shares that verb's outcome; with other terms it is a conflict, and fails with E_DUP. Its one
        part only marks its time, and is never sent."""
        is_conflict = self._terms_key(planned.spec) != self._terms_key(first.verb.spec)
        if planned.spec.via not in (None, first.verb.spec.via):
            problem = "this reference is taken, so the verb sends nothing through an entry node"
            raise VerbError("via", f"{problem}; remove `via`, or use a new reference")
        if not is_conflict:
            # The outcome that it shares is known only after the first verb's last transaction.
            at_us = max(at_us, first.parts[-1].at_us + 1)
        planned = replace(planned, wait=False, first=first.verb, is_conflict=is_conflict)
        return Expansion(planned, [Part(first.parts[0].sender, tx.Noop(), at_us=at_us)])

    def _terms_key(self, verb: Verb) -> tuple[object, ...]:
        """A value that is equal for two verbs if they ask for the same business, however their
        amounts and accounts are spelt."""
        names, kind = self.names, VERBS[verb.kind]
        stated = tuple(getattr(verb, field) for field in kind.terms)
        if kind.subject in ("SERIES", "ASSET", "CALL"):
            return verb.kind, verb.subject, stated
        if kind.subject != "AMOUNT":
            names.owner(verb.subject, verb.kind)  # An unknown name is an error, and no conflict.
            return verb.kind, verb.subject, stated
        money = names.money(verb.subject, verb.kind)
        source = verb.from_ and names.account(verb.from_, money.asset, "from").id
        target = verb.to and names.account(verb.to, money.asset, "to").id
        cash = verb.for_ and names.money(verb.for_, "for")
        payer = self.cash_accounts.stated(verb, "to")
        payee = self.cash_accounts.stated(verb, "from")
        return verb.kind, money, source, target, cash, payer, payee, stated

    # Order and times

    def _parties(self, verb: Verb) -> tuple[str, ...]:
        """The parties by which a verb is ordered against other verbs."""
        if verb.onboard and verb.by and verb.as_ in (None, "investor"):
            # A new investor's custodian takes part, because it opens the account.
            return verb.onboard, verb.by
        kind = VERBS[verb.kind]
        if kind.is_governance and not verb.configure:
            return (verb.subject, verb.to) if verb.to else (verb.subject,)
        named = [name for name in (verb.from_, verb.to) if name]
        if kind.subject == "PARTY":
            named.append(verb.subject)
        elif kind.subject == "CALL":
            named.append(str(verb.by))
        return tuple(dict.fromkeys(self.names.owner(name, "") for name in named))

    def _newcomers(self, verb: Verb, expanded: list[Part]) -> tuple[str, ...]:
        """The parties that a verb needs and that are registered only during the run. Raises
        ``VerbError`` if one of them can't take part."""
        joins_us = self.names.joins_us
        signers = [part.sender for part in expanded]
        # A vote of the validators lists all possible co-signers, but needs only some.
        if not (verb.ends_epoch or VERBS[verb.kind].may_upgrade(verb)):
            signers += (party for part in expanded for party in part.cosigners)
        needed = dict.fromkeys(
            party for party in (*self._parties(verb), *signers) if party in joins_us
        )
        if isinstance(first := expanded[0].body, tx.PartyRegister):
            # An onboarding can't wait for the party that it registers itself.
            needed.pop(first.id, None)
        for party in needed:
            if joins_us[party] > expanded[0].at_us:
                raise VerbError("", f"{party} is registered only later; move this verb after that")
            if party in signers and party in self.names.keyless:
                remedy = "register it with `onboard`, or without a public_key"
                raise VerbError("", f"the run has no private key for {party}; {remedy}")
        return tuple(needed)

    def _minted_commodity(self, expanded: list[Part]) -> str:
        """The commodity that a verb mints, such as gold; empty if it mints none."""
        body = expanded[-1].body
        return self.names.series[body.series].metal if isinstance(body, tx.CommodityMint) else ""

    def _series(self, verb: Verb) -> str:
        """The id of the series that a verb moves or changes; empty if there is none."""
        subject = VERBS[verb.kind].subject
        if subject != "AMOUNT":
            return verb.subject if subject in ("SERIES", "ASSET") else ""
        asset = self.names.money(verb.subject, verb.kind).asset
        return asset if asset in self.names.series else ""

    def _purchase(self, verb: Verb, expanded: list[Part]) -> Purchase | None:
        """The debt that an ``issue`` must deliver to count as a success; None for other verbs."""
        for part in expanded:
            if isinstance(order := part.body, tx.Bid | tx.Subscribe):
                face = self.names.money(verb.subject, "issue")
                return Purchase(
                    face.asset, face.amount, order.cash_account, order.securities_account
                )
        return None

    def _timed(self, planned: PlannedVerb, untimed: list[Part], at_us: int) -> list[Part]:
        """Give each transaction of a verb the earliest time at which it may be sent."""
        is_ordered = planned.wait is not False
        if is_ordered:
            # An issue may have to wait for the first business day. Later verbs may spend what it
            # creates, so they must not overtake it.
            day = self._planning.surroundings.days.number_at(at_us)
            if untimed[0].at_us > at_us:
                self._postponed_us[day] = untimed[0].at_us
            at_us = max(at_us, self._postponed_us.get(day, 0))
            at_us = self._after_delivery_us(planned.spec, at_us)
        if planned.spec.move:
            # In a change of custodian, all customers begin together. The dispatcher keeps the
            # order of each customer's transactions.
            at_us = self._reserve_instant_us(at_us) if is_ordered else at_us
            return [replace(part, at_us=at_us) for part in untimed]
        timed = []
        for part in untimed:
            at_us = max(at_us, part.at_us)
            if is_ordered:
                at_us = self._reserve_instant_us(at_us)
            timed.append(replace(part, at_us=at_us))
            at_us += 1  # The times state the order, so the next part needs a later one.
            # An order for new debt is delivered only by the verb's last part, which may be on the
            # next day. `_after_delivery_us` makes a verb that spends the debt wait for it.
            if isinstance(order := part.body, tx.Subscribe) and planned.spec.at is None:
                holding = order.securities_account, order.amount.asset
                self._delivered_us.setdefault(holding, untimed[-1].at_us)
        return timed

    def _after_delivery_us(self, verb: Verb, at_us: int) -> int:
        """Postpone ``at_us`` if the verb spends debt that an issue without ``at`` has yet to
        deliver. A verb with ``expect_code`` is not postponed."""
        if not (self._delivered_us and verb.from_) or verb.expect_code:
            return at_us
        asset = self.names.money(verb.subject, verb.kind).asset
        due_us = self._delivered_us.get((self.names.account(verb.from_, asset, "").id, asset), 0)
        if due_us > at_us:
            note = f"waits until {show_duration(due_us)}, when the issue of {asset} settles"
            self.notes.append((verb, note))
        return max(at_us, due_us)

    def _reserve_instant_us(self, from_us: int) -> int:
        """Reserve and return the first free microsecond from ``from_us`` on."""
        # Ordered transactions with the same time would race, so each gets a time of its own.
        at_us = from_us
        while at_us in self._taken_us:
            at_us = self._taken_us[at_us]
        # Pointing `from_us` past the taken times spares the next search the same walk.
        self._taken_us[from_us] = self._taken_us[at_us] = at_us + 1
        return at_us


def _is_preparation(body: tx.Body) -> bool:
    """Whether a transaction only makes the business of its verb possible."""
    if isinstance(body, tx.VaultReport):
        return body.amount is None  # It confirms the stock for an issue.
    return isinstance(body, tx.VaultAttest | tx.PriceFixing | tx.RulesUpgrade)


def _parts_until_binding(expanded: list[Part]) -> int:
    """The number of successful transactions after which a verb is binding.

    Until then, the dispatcher gives the verb up when its deadline passes. An issue of debt is
    binding with the buyer's order. A trade is so only when it has settled or is queued, since the
    ledger itself expires it. Any other verb is binding before its last transaction, which can't be
    recalled.
    """
    for count, part in enumerate(expanded, 1):
        if isinstance(part.body, tx.Bid | tx.Subscribe | tx.DvpSettle | tx.DvpMatch):
            return count
    return len(expanded) - 1
