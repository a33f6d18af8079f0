"""Helps a fuzzer to test that the ledger refuses a transaction when one of its conditions fails.

A *step* is a planned transaction, such as the settlement of a trade. This module proposes a
``Change`` to send just before it, such as a freeze of the buyer's account, and an ``undo`` to send
afterwards. It can also supply what a step lacks. The module ``obstruction`` sends the proposals.

A step's *conditions* are unfrozen accounts, licensed parties, enough cash, room under each limit,
and *claims* (statements such as "accredited" that a firm makes about an owner). A commodity token
also needs an *attestation*, in which a vault states how much metal it holds. The conditions are
derived from the accounts and amounts that the step involves, and not from the checks that the
ledger made. So a check that is missing from the ledger is tested too.

The authorities are the central bank (``sbp``), the licensor (``pvara``) and the ministry of finance
(``mof``). A ``Draft`` is an unsigned transaction: (sender, body, co-signers).
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.explore.generate.market.fields import leaves
from chainsim.explore.generate.market.trials import LedgerEffect
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.claims import APPROVAL, IDENTITY, has_claim
from nodes.ledger.context import BlockScope, TxContext
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.store import kinds
from nodes.ledger.values import codes
from nodes.ledger.values.records import EXCHANGE, MAX_AMOUNT, Programme, Series
from scenarios.workload.market.auctions import PRICES_E4, RATES_E4
from scenarios.workload.market.participants import Trader
from scenarios.workload.market.plan import Draft, Plan

RARELY: Final = 8
"""A change that can't be undone is considered for one step in this many."""
LIMITS: Final = ("asset", "attestation", "cap", "holding", "metal", "supply", "window")
"""The kinds of change that use up a limit."""
PLENTY: Final = 10**11
"""An amount of cash, in minor units, that is enough for any planned deal."""


class Change(NamedTuple):
    """Transactions that withdraw one condition, and those that restore it, if any can."""

    kind: str
    steps: list[Draft]
    undo: list[Draft]


class Conditions:
    """The conditions of one step. The ledger may refuse any transaction that is proposed here."""

    def __init__(self, plan: Plan, block: BlockScope, effect: LedgerEffect) -> None:
        """``effect`` comes from a dry run of the step in ``block``: the entries of the state that
        it touches, its changes of balances (postings), and its result code."""
        self._plan: Final = plan
        self._effect: Final = effect
        self._state: Final = (state := TxContext(block, None))
        self._sbp: Final = plan.participants.sbp
        self._licensor: Final = plan.participants.pvara
        self._order: Final = plan.name("order")
        # Each string in the entries that the step touches may name an account, series or party.
        names = dict.fromkeys(
            leaf
            for key, value in effect.entries.items()
            for _, leaf in leaves("", (*key[1:], value))
            if isinstance(leaf, str)
        )
        self._accounts: Final = list(filter(None, map(state.account, names)))
        self._series: Final = list(filter(None, map(state.series, names)))
        self._owners: Final = list(dict.fromkeys(account.owner for account in self._accounts))
        custodians = [state.existing((kinds.PARTY, owner)).custodian for owner in self._owners]
        custodians += [account.custodian for account in self._accounts]
        parties = dict.fromkeys((*self._owners, *custodians, *names))
        self._parties: Final = list(filter(None, map(state.party, parties)))

    def changes(self) -> list[Change]:
        """List every change that may matter to the step. The kinds that apply to few steps come
        first. Restrictions, such as freezes, come last, because they would hinder other changes."""
        # Changes aim at the exact edge of a limit: 0 leaves the step just enough, and 1 leaves it
        # one unit too little.
        excess = self._plan.pick(0, 1, 1, 1)
        changes: list[Change] = []
        for series in self._series:
            if not self._has_old_attestation(series) or self._plan.one_in(3):
                changes += (
                    *self._issue_limits(series, excess),
                    *self._holder_limits(series, excess),
                )
        changes += self._shortages(excess)
        changes += self._losses(excess)
        for group in (list(self._revocations()), list(self._restrictions())):
            changes += self._plan.stream.sample(group, len(group))
        return changes

    def missing_claims(self) -> Iterator[Draft]:
        """Grant the owners the claims that the series demand; some expire after today."""
        plan, day = self._plan, self._state.get(kinds.DAY)
        for owner, topic, scope in self._claims():
            if not has_claim(self._state, owner, topic) and not plan.one_in(RARELY):
                expires = day.date if day and plan.one_in(3) else None
                amount = MAX_AMOUNT if scope else None
                body = tx.ClaimAdd(
                    subject=owner, topic=topic, scope=scope, amount=amount, expires=expires
                )
                if not scope or not self._state.get((kinds.CLAIM, owner, topic, scope)):
                    yield Draft(self._issuer_for(owner), body)

    def _issuer_for(self, subject: str) -> str:
        """Pick a firm to make a claim about ``subject``: if possible not ``subject`` itself, since
        newer versions of the ledger refuse that."""
        participants = self._plan.participants
        firms = [
            *participants.of_role("dealer"),
            *(vasp.id for vasp in participants.trading(EXCHANGE)),
        ]
        return next((firm for firm in firms if firm != subject), subject)

    def remedy(self) -> Draft | None:
        """If the ledger would refuse the step for lack of today's price or exchange rate, an
        attestation or cash, return a transaction that supplies it. Otherwise return None."""
        day, code, pick = self._state.get(kinds.DAY), self._effect.code, self._plan.stream.between
        if not day:
            return None
        for kind, *names in reversed(self._effect.entries):
            if code == codes.E_FX_STALE and kind == kinds.PRICE:
                price = tx.PriceFixing(date=day.date, metal=names[0], price_e4=pick(10**9, 10**10))
                return Draft(self._sbp, price)
            if code == codes.E_FX_STALE and kind == kinds.FX:
                currency = names[0] if names else UNSET
                fix = tx.FxFixing(date=day.date, rate_e4=pick(10**6, 4 * 10**6), currency=currency)
                return Draft(self._sbp, fix)
            if code in (codes.E_BACKING, codes.E_STALE_ATTEST) and kind == kinds.ATTESTATION:
                return self._attest(names[0], self._state.outstanding(names[0]) + 10_000)
            if code == codes.E_FUNDS and kind == kinds.BALANCE:
                return self._fund(*names)
        return None

    def _has_old_attestation(self, series: Series) -> bool:
        """Whether the series' attestation is from an earlier day. Changing the limits of such a
        series would renew the attestation, and so keep its age from being tested."""
        attestation = self._state.get((kinds.ATTESTATION, series.id))
        return attestation is not None and attestation.date < self._state.today()

    def _losses(self, excess: int) -> Iterator[Change]:
        """Let each vault report a loss that leaves only the metal that the step redeems, or one
        unit less."""
        for series in self._series:
            stock = self._state.get((kinds.ATTESTATION, series.id))
            if (
                not stock
                or not self._state.rules.vault_reports
                or self._has_old_attestation(series)
            ):
                continue
            postings = self._effect.postings
            burned = -sum(posting.delta for posting in postings if posting.asset == series.id)
            full = tx.VaultReport(
                series=series.id, amount=stock.fine_units, redeemed=stock.redeemed or 0
            )
            yield _change("loss", stock.vault, replace(full, amount=max(0, burned - excess)), full)

    def _restrictions(self) -> Iterator[Change]:
        """Pause the ledger, halt each series, and freeze, bar or suspend each account and party."""
        sbp, licensor, order = self._sbp, self._licensor, self._order
        pause, resume = (Draft(sbp, body, (licensor,)) for body in (tx.Pause(), tx.Unpause()))
        yield Change("pause", [pause], [resume])
        if self._state.rules.halts:
            for series in self._series:
                order_to_halt = tx.SeriesHalt(series=series.id)
                if series.metal and self._state.rules.redemption_stops:
                    order_to_halt = replace(order_to_halt, redemptions="stop")
                halt = Draft(sbp, order_to_halt, (licensor,))
                resumption = replace(halt, body=tx.SeriesResume(series=series.id))
                yield Change("halt", [halt], [resumption])
        targets = [(account.id, "") for account in self._accounts]
        targets += [("", owner) for owner in self._owners]
        for account, owner in targets:
            freezing = tx.FreezeOrder(account=account, party=owner, order=order)
            lifting = tx.UnfreezeOrder(account=account, party=owner, order=order)
            yield _change("freeze", sbp, freezing, lifting)
        for party in self._parties:
            bar = tx.PartyBar(party=party.id, order=order)
            yield _change("bar", licensor, bar, tx.PartyReadmit(party=party.id, order=order))
            if party.licence == "LICENSED":
                suspension = tx.LicenceSet(party=party.id, state="SUSPENDED")
                yield _change(
                    "licence", licensor, suspension, replace(suspension, state="LICENSED")
                )
                if self._plan.one_in(RARELY):
                    bodies = (suspension, replace(suspension, state="REVOKED"))
                    yield Change("revocation", [Draft(licensor, body) for body in bodies], [])

    def _claims(self) -> Iterator[tuple[str, str, str]]:
        """Yield (owner, topic, scope) of the claims that the rules of the series mention."""
        for series in self._series:
            for owner in self._owners:
                yield from ((owner, topic, "") for topic in series.rules.topics)
                if series.rules.approval:
                    yield owner, APPROVAL, series.id

    def _revocations(self) -> Iterator[Change]:
        """Revoke each claim about an owner, its identity included."""
        identities = [(owner, IDENTITY, "") for owner in self._owners]
        for owner, topic, scope in (*self._claims(), *identities):
            held = self._state.get((kinds.CLAIM, owner, topic, scope))
            registrar = self._state.existing((kinds.PARTY, owner)).custodian or self._licensor
            issuers = dict.fromkeys(
                [claim.issuer for claim in held.claims] if held else [registrar]
            )
            revocation = tx.ClaimRevoke(subject=owner, topic=topic, scope=scope)
            amount = MAX_AMOUNT if scope else None
            grant = tx.ClaimAdd(subject=owner, topic=topic, scope=scope, amount=amount)
            steps, undo = (
                [Draft(issuer, body) for issuer in issuers] for body in (revocation, grant)
            )
            yield Change(topic, steps, undo)

    def _shortages(self, excess: int) -> Iterator[Change]:
        """Freeze or seize the surplus of each balance that the step spends from, so that just
        enough is left, or one unit too little."""
        spent, needed = Counter[tuple[str, str]](), Counter[tuple[str, str]]()
        for posting in self._effect.postings:
            if posting.partition == "free":
                spent[posting.account, posting.asset] -= posting.delta
                needed |= spent  # keeps the maximum that was spent at any point of the step
        for (account, asset), need in needed.items():
            unit = series.denomination if (series := self._state.series(asset)) else 1
            spare = tx.Money(asset, self._state.balance(account, asset).free - need + excess * unit)
            if self._plan.one_in(2):
                yield self._seizure("balance", [(account, spare)], self._plan.trader().cash)
            else:
                freezing = tx.FreezeOrder(account=account, amount=spare, order=self._order)
                lifting = tx.UnfreezeOrder(account=account, amount=spare, order=self._order)
                yield _change("balance", self._sbp, freezing, lifting)

    def _holder_limits(self, series: Series, excess: int) -> Iterator[Change]:
        """Push recipients to the series' maximum balance, and senders to its transfer limit."""
        state, rules, id_ = self._state, series.rules, series.id
        gains = Counter[str]()
        for posting in self._effect.postings:
            gains[posting.account] += posting.delta if posting.asset == id_ else 0
        # A step such as a bid moves none of the series yet, so any account may be its recipient.
        is_promise = not any(gains.values())
        for account in self._accounts:
            gain = gains[account.id]
            siblings = list(state.group("accounts", account.owner))
            extra = excess * series.denomination
            # Fill the recipient up, so that the step's gain just fits the maximum, or just doesn't.
            if rules.max_balance and (gain > 0 or (is_promise and self._plan.one_in(2))):
                room = rules.max_balance - sum(
                    state.balance(sibling, id_).total for sibling in siblings
                )
                room += extra - gain if gain else 0
                lots = list(self._collected(id_, room, siblings))
                target = self._plan.stream.pick(siblings)
                if sum(lot.amount for _, lot in lots) == room:
                    yield self._seizure("holding", lots, target)
                else:
                    yield self._issue("holding", series, room, target)
            # The series limits what an owner sends within some days. Use up that allowance first.
            if rules.window_limit and gain < 0:
                window = self._effect.entries.get((kinds.WINDOW, account.owner, id_))
                room = rules.window_limit - getattr(window, "sent", -gain) + extra
                stock = self._seizure("", self._collected(id_, room, siblings), account.id).steps
                target = self._plan.trader().securities
                body = tx.Transfer(source=account.id, target=target, amount=tx.Money(id_, room))
                yield Change("window", [*stock, Draft(account.owner, body)], [])

    def _issue_limits(self, series: Series, excess: int) -> Iterator[Change]:
        """For a step that issues securities: lower the attested metal, or let another issue use up
        the series' supply limit, its backing or the cap on all issues."""
        state = self._state
        issued = sum(
            posting.delta for posting in self._effect.postings if posting.asset == series.id
        )
        if issued <= 0:
            return
        needed = state.outstanding(series.id) + issued - excess * series.denomination
        # The limits on the outstanding amount, by the kind of change that uses each up.
        limits = {"supply": series.rules.supply_limit}
        if attestation := state.get((kinds.ATTESTATION, series.id)):
            # Propose this change alone, because any other issue would attest the metal again.
            if self._plan.one_in(2):
                less, again = (
                    self._attest(series.id, units) for units in (needed, attestation.fine_units)
                )
                yield Change("attestation", [less], [again])
                return
            limits["metal"] = attestation.fine_units
        if asset := state.get((kinds.ASSET, series.underlying)):
            limits["asset"] = asset.value
        # The programme cap limits the value of all series together, in US cents.
        before = state.get(kinds.PROGRAMME) or Programme()
        after = self._effect.entries.get(kinds.PROGRAMME)
        cap_cents = state.genesis.policies.programme_cap_cents
        if cap_cents and isinstance(after, Programme) and after.locked_cents != before.locked_cents:
            # The value in cents is rounded, so aim to leave room for half the step, not all of it.
            cents = after.locked_cents - before.locked_cents
            room = (cap_cents - before.locked_cents - cents // 2) * issued // cents
            limits["cap"] = needed + room - room % series.denomination
        for kind, limit in limits.items():
            if limit > needed:
                yield self._issue(kind, series, limit - needed)

    def _issue(self, kind: str, series: Series, amount: int, target: str = "") -> Change:
        """Issue an amount at once to a dealer, and pass it on to ``target`` if there is one."""
        plan, mof, lot = self._plan, self._plan.participants.mof, tx.Money(series.id, amount)
        buyer = plan.trader(among=plan.participants.trading("dealer"))
        target = target or buyer.securities
        issuer = self._issuer_for(buyer.id)
        steps = [
            Draft(issuer, tx.ClaimAdd(subject=buyer.id, topic=topic))
            for topic in series.rules.topics
        ]
        if series.metal:
            minting = tx.CommodityMint(series=series.id, account=target, amount=amount)
            attested = getattr(self._state.get((kinds.ATTESTATION, series.id)), "fine_units", 0)
            metal = [] if kind == "metal" else [self._attest(series.id, attested + amount)]
            return Change(kind, [*steps, *metal, Draft(mof, minting, (self._sbp,))], [])
        steps += self._auction(series, amount, buyer)
        if target != buyer.securities:
            steps += self._seizure(kind, [(buyer.securities, lot)], target).steps
        undo = self._seizure(kind, [(target, lot)], series.issuer_account).steps
        cancellation = tx.SecuritiesCancel(account=series.issuer_account, amount=lot)
        return Change(kind, steps, [*undo, Draft(mof, cancellation, (self._sbp,))])

    def _auction(self, series: Series, amount: int, buyer: Trader) -> list[Draft]:
        """The steps of an auction with one bid, which settles on the same day."""
        plan, sbp, id_ = self._plan, self._sbp, self._plan.name("auction")
        by_yield = auction_rules(series).by_yield
        quote = plan.stream.pick(RATES_E4 if by_yield else PRICES_E4)
        bid = tx.Bid(
            auction=id_,
            reference=1,
            amount=amount,
            cash_account=buyer.cash,
            securities_account=buyer.securities,
            price_e4=None if by_yield else quote,
            rate_e4=quote if by_yield else None,
        )
        allotment = tx.Allotment(buyer.id, 1, amount)
        return [
            self._fund(buyer.cash, series.currency),
            Draft(sbp, tx.AuctionOpen(id=id_, series=series.id, target=amount, settlement_days=0)),
            Draft(buyer.id, bid),
            Draft(sbp, tx.AuctionClose(auction=id_, cutoff_e4=quote, amount=amount)),
            Draft(sbp, tx.AuctionAllot(auction=id_, allotments=(allotment,))),
            Draft(sbp, tx.AuctionSettle(auction=id_)),
        ]

    def _collected(
        self, asset: str, amount: int, besides: list[str]
    ) -> Iterator[tuple[str, tx.Money]]:
        """Gather up to ``amount`` of an asset from its holders' free balances, as (account, part).
        The accounts in ``besides`` are left alone."""
        for account in self._state.group("holders", asset):
            part = min(amount, self._state.balance(account, asset).free)
            if part > 0 and account not in besides:
                amount -= part
                yield account, tx.Money(asset, part)

    def _seizure(self, kind: str, lots: Iterable[tuple[str, tx.Money]], target: str) -> Change:
        """A change that moves each (account, amount) of ``lots`` to ``target`` by force."""
        change, cosigners = Change(kind, [], []), (self._sbp,)
        for source, amount in lots:
            body = tx.ForcedTransfer(source=source, target=target, amount=amount, order=self._order)
            back = replace(body, source=target, target=source)
            change.steps.append(Draft(self._licensor, body, cosigners))
            change.undo.append(Draft(self._licensor, back, cosigners))
        return change

    def _fund(self, account: str, currency: str) -> Draft:
        return Draft(self._sbp, tx.CashMint(account=account, amount=tx.Money(currency, PLENTY)))

    def _attest(self, series: str, units: int) -> Draft:
        """A transaction in which the series' vault attests that it holds ``units`` of metal."""
        old = self._state.get((kinds.ATTESTATION, series))
        vault = old.vault if old else self._plan.participants.first("vault")
        bars = (tx.Bar(self._plan.name("bar"), units),) if units else ()
        return Draft(vault, tx.VaultAttest(series=series, bars=bars))


def _change(kind: str, sender: str, step: tx.AnyBody, undo: tx.AnyBody) -> Change:
    return Change(kind, [Draft(sender, step)], [Draft(sender, undo)])
