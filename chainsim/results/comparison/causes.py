"""Explains each difference between a run with faults and the same run without them.

For example, a bank's payment failed for lack of cash, because its incoming payment was stuck in an
outage. The root cause of both differences is that outage.

A *step* is a planned transaction, and a *deal* is a trade or queued payment that steps create. A
``Pair`` holds the two outcomes of a step or deal: ``undisturbed`` (no faults) and ``disturbed``.
A *sale* is an auction or offer, and a *move* is an investor's change of custodian. *Headroom* is
what a limit on a series' holders still allows to be bought. A ``Key`` names something that steps
share, such as ``("account", "bank-a/cash")``. A *verb* is a scenario action of several steps.

A difference either begins at a step, because it was unfinished, too late or overtaken; ``delays``
then finds out what delayed it. Or it inherits the cause of an earlier difference with which it
shares a key (``relations``). These rules are applied until they lead to a fault:

- A step was slow: the cause is an outage or the absence of the parties that the step needed,
  whichever covers more of the delay.
- A step was held in a backlog: it has the cause of the step that it waited for.
- A payment or trade lacked money: it has the causes of the incoming payments that were missing.
- A participant lost its part of an auction or offer: the loss has the causes of the participant's
  missing bid or order, and of the money that it lacked.
- An auction left bonds unsold: the loss has the causes of the operator's missing steps, and of each
  missing bid that the close could have accepted.
- A holder got another coupon or redemption: it has the cause of the latest difference in its own
  holding of the series.
- Two related steps changed places (``overtaking``): both have the cause of the step that fell
  behind, unless a leader reordered their block.
- Two purchases swapped the last headroom under a limit (``headroom``): both deals have the cause of
  that swap.
- A series with holder limits was delivered on another day, or under other limits. If nothing else
  explains a later difference on that account, such as a sale within the holding period, it has the
  cause that delayed the delivery.
- A result follows from an earlier difference: it has the cause of the latest difference in the same
  deal. Without one, the search tries the funds that it needed, its offer or auction, anything else
  that it names, and its accounts, in that order.

``tests/simulation/settlements/test_causes.py`` tests the causes, and ``test_changes.py`` beside it
the amounts.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from itertools import product
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.checks.context import CheckContext
from chainsim.results.comparison import headroom, relations
from chainsim.results.comparison.delays import Delays
from chainsim.results.comparison.outcomes import NEVER, Outcomes
from chainsim.results.comparison.overtaking import Overtaking, swapped_by_leader, swapped_by_split
from chainsim.results.comparison.pairs import Pair, pair_steps
from chainsim.results.comparison.relations import Needs
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.root_causes import Roots
from chainsim.results.values.changes import MAX_CAUSES, Cause, Kind, merge_causes
from chainsim.results.values.normal_wait import NormalWait
from nodes.ledger.issuance.auction_book import is_competitive
from nodes.ledger.outcomes.deals import paid_series
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.transactions import (
    AuctionClose,
    Bid,
    BidCommit,
    BidReveal,
    LicenceSet,
)
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_DEADLINE, E_LATE, E_LICENCE, E_UNVERIFIED
from nodes.ledger.values.receipts import Posting
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import TOO_LATE, Key
from scenarios.workload import Submission
from scenarios.workload.auction_book import Books

_MISSED: Final = TOO_LATE | {"expired"}
"""The outcomes of a step or deal that missed its deadline."""


class Causes:
    """The differences between a run with faults and the same run without, and their causes."""

    def __init__(
        self,
        undisturbed: Outcomes,
        disturbed: Outcomes,
        context: CheckContext,
        normal_wait: NormalWait,
        owner: Callable[[str], str],
    ) -> None:
        """``context`` belongs to the run with faults.
        ``owner`` maps an account to its party."""
        self.pairs: Final = pair_steps(undisturbed, disturbed, context.places, normal_wait)
        self._run: Final = disturbed
        self._faults: Final = context.faults
        self._roots: Final = Roots(disturbed.requests)
        self._funds: Final = Overtaking(self.pairs, relations.moved_funds_keys)
        self._related: Final = Overtaking(self.pairs, relations.affected_keys)
        self._delays: Final = Delays(self.pairs, disturbed.requests, context, normal_wait)
        self._delays.trace(self.pairs)
        self._latest_causes: Final[dict[Key, tuple[int, Cause]]] = {}
        """Key -> the position in ``differences`` and the cause of its latest difference."""
        self.differences: Final[list[tuple[Pair, Cause]]] = []
        """Each step or deal whose outcome differs, with the cause, in the order of the plan."""
        self._missed: Final = defaultdict[str, list[tuple[Pair, Cause]]](list)
        """Auction or offer -> its steps that took effect only without faults, with their causes."""
        self._participants: Final = defaultdict[Key, set[str]](set)
        """The key of an account's share in a sale -> the accounts that its bids or orders name."""
        assert context.genesis is not None, "a run with assets has a genesis"
        self._books: Final = Books(context.genesis)
        self._revocations: Final[dict[tuple[str, str], Cause]] = {}
        """The faults that ended a licence, by its holder and its new state."""
        # Transactions that a fault sent, outside the plan, are root causes themselves.
        for request, receipt in reversed(disturbed.foreign):
            step = Submission(0, request.sender, receipt.type, request.operation)
            keys = [("account", posting.account) for posting in receipt.postings]
            keys += (*relations.provided_keys(step, None), *relations.funds(receipt.postings))
            cause = Cause("fault", request.sender, receipt.type)
            self._mark(keys, cause)
            if isinstance(body := body_of(step), LicenceSet):
                self._revocations[body.party, body.state] = cause
        self._limited: Final = headroom.limited_series(context.genesis, self.pairs)
        self.races: Final = list(self._races()) if self._limited else []
        """The winner, the loser and the cause of each race for the headroom under a limit."""
        race_causes: dict[Key, Cause] = {}
        for winner, loser, cause in self.races:
            race_causes[winner.pairs[0].deal] = race_causes[loser.pairs[0].deal] = cause
        for pair in self.pairs:
            if pair.disturbed.succeeded:
                self._books.enter(pair.step.party, pair.step.type, pair.step.operation)
            self._note_participant(pair)
            if not pair.differs:
                self._note_if_uncounted(pair)
                continue
            parts = self._changed_payouts(pair, owner) or self._lost_shares(pair)
            known = merge_causes(parts.values()) or race_causes.get(pair.deal)
            cause = known or self._own_cause(pair) or self._cause_elsewhere(pair)
            if pair.is_deal and not known and cause.kind == "race" and not cause.outage:
                # A trade that waits for headroom is overtaken by all later steps. That is only a
                # symptom, so prefer the cause that changed the holders of the series.
                cause = self._inherited(relations.holders(pair, self._limited)) or cause
            self.differences.append((pair, cause))
            self._delays.known[pair.key] = cause
            if pair.undisturbed.succeeded and not pair.disturbed.succeeded:
                self._note_missed(pair, cause)
            self._mark(relations.affected_keys(pair), cause)
            for change in relations.net_difference(pair):
                holding = relations.holding(owner(change.account), change.asset)
                self._mark([holding, *relations.funds([change])], parts.get(change.account, cause))
            if pair.step.verb:  # Its later steps depend on this one, whoever sends them.
                self._mark([pair.deal], cause)
            for account, part in parts.items():
                self._delays.parts[pair.key, account] = part
                self._mark([("account", account)], part)
        self._delays.trace(self.pairs)

    def of_change(self, index: int | None, accounts: Iterable[str] = ()) -> Cause | None:
        """The root cause if the step at ``index`` of the plan, or its deal, has another outcome
        than without faults; otherwise None. Causes specific to ``accounts`` take precedence."""
        if (step := self._steps.get(index)) is None:
            return None
        part = merge_causes(self._delays.parts.get((step.key, account)) for account in accounts)
        return part or self._first_causes.get(step.deal)

    def of_delay(self, index: int | None, due_us: int | None = None) -> Cause | None:
        """The reason why the step at ``index`` of the plan, or its deal, came later than without
        faults, or had not come by ``due_us``; None if it was not late."""
        step = self._steps.get(index)
        late = [pair for pair in self._deals[step.deal] if pair.is_late] if step else []
        return self._delays.root(late[-1], due_us or NEVER) if late else None

    def of_unsold(self, auction: str) -> Cause | None:
        """The cause of the steps that an auction lacks: those of its operator, and each bid that
        its close could have accepted."""
        return merge_causes(cause for pair, cause in self._missed[auction] if self._is_needed(pair))

    def _is_needed(self, pair: Pair) -> bool:
        """Whether the auction might have sold less because this step was missing. That is true of a
        bid, unless the close would have rejected it even if it had been the only bid."""
        bid, close = body_of(pair.step), self._close_of(pair)
        stated = close and body_of(close.step)
        if not (close and isinstance(stated, AuctionClose) and isinstance(bid, Bid | BidReveal)):
            return pair.step.type not in ("AUCTION_SETTLE", "BID_COMMIT")
        if not (book := self._books.get(bid.auction)) or not is_competitive(bid):
            return True
        alone = replace(book, bids={(pair.step.party, bid.reference): bid})
        decided = close.step.revised(alone) if close.step.revised else alone.fitted(stated)
        return isinstance(decided, AuctionClose) and decided.amount > 0

    def of_holdings(self) -> dict[tuple[str, str], tuple[Cause, ...]]:
        """Map each (account, asset) to the causes that changed its balance, largest effect first.
        Causes of the same kind within one outage are merged into the first of them."""
        in_outage: dict[object, Cause] = {}
        effects: dict[tuple[str, str], Counter[Cause]] = defaultdict(Counter)
        for request, receipt in self._run.foreign:
            cause = Cause("fault", request.sender, receipt.type)
            for posting in receipt.postings:
                effects[posting.account, posting.asset][cause] += posting.delta
        for pair, step_cause in self.differences:
            before, after = Counter(pair.undisturbed.postings), Counter(pair.disturbed.postings)
            for sign, postings in ((-1, before - after), (1, after - before)):
                for posting in postings.elements():
                    root = self._delays.parts.get((pair.key, posting.account), step_cause)
                    key = (
                        posting.account,
                        posting.asset,
                        root.kind,
                        root.outage and root.outage.from_us,
                    )
                    is_shared = root.outage and root.kind != "absent"
                    cause = in_outage.setdefault(key, root) if is_shared else root
                    effects[posting.account, posting.asset][cause] += sign * posting.delta
        causes_by_holding = {}
        for holding, amounts in effects.items():
            ranked = sorted(amounts.items(), key=lambda effect: -abs(effect[1]))
            causes_by_holding[holding] = tuple(cause for cause, _ in ranked[:MAX_CAUSES])
        return causes_by_holding

    @cached_property
    def _steps(self) -> dict[int | None, Pair]:
        return {pair.row.step: pair for pair in self.pairs if pair.row and not pair.is_deal}

    @cached_property
    def _deals(self) -> dict[Key, list[Pair]]:
        by_deal = defaultdict(list)
        for pair in self.pairs:
            by_deal[pair.deal].append(pair)
        return by_deal

    @cached_property
    def _first_causes(self) -> dict[Key, Cause]:
        return {pair.deal: cause for pair, cause in reversed(self.differences)}

    def _races(self) -> Iterator[tuple[headroom.Purchase, headroom.Purchase, Cause]]:
        """Yield (winner, loser, cause) for two purchases that competed for the last headroom of a
        series, if the faults reversed their order."""
        for winner, loser in headroom.swapped_purchases(self._deals.values(), self._limited):
            waiting = [rival.pairs[-1] for rival in (winner, loser) if not rival.is_refused]
            if any(map(self._lack_of_funds, waiting)):
                continue
            swaps = []
            for slow, fast in product(loser.pairs, winner.pairs):
                was_first = slow.undisturbed.position < fast.undisturbed.position
                is_last = fast.disturbed.position < slow.disturbed.position
                # A step that was never sent, because its deal had failed, changed no places.
                if was_first and is_last and slow.disturbed.code and fast.undisturbed.code:
                    swaps.append((slow, fast))
            if swaps and (cause := self._cause_of_swaps(swaps[0][0], swaps)):
                yield winner, loser, cause

    def _mark(self, keys: Iterable[Key], cause: Cause) -> None:
        """Record ``cause`` under ``keys``, so that later differences on them can inherit it."""
        self._latest_causes.update(dict.fromkeys(keys, (len(self.differences), cause)))

    def _note_if_uncounted(self, pair: Pair) -> None:
        """Record a bid as missing if it arrived after the central bank had computed the close. The
        ledger accepted it, so its outcome doesn't differ, but it had no effect on the cut-off."""
        close = self._close_of(pair) if pair.step.type in ("BID", "BID_REVEAL") else None
        decided_us = (close and close.row and close.row.offered_us) or NEVER
        if pair.undisturbed.at_us <= decided_us < pair.disturbed.at_us:
            cause = _cause("race", pair, self._delays.root(pair, decided_us))
            self._mark(relations.affected_keys(pair), cause)
            self._note_missed(pair, cause)

    def _note_participant(self, pair: Pair) -> None:
        if relations.sale_keys(pair.step) and not pair.step.type.startswith("AUCTION_"):
            keys = relations.provided_keys(pair.step, pair.place)
            for share in relations.shares(pair.step, keys):
                self._participants[share].update(name for kind, name in keys if kind == "account")

    def _lost_shares(self, pair: Pair) -> dict[str, Cause]:
        """If ``pair`` settles a sale in both runs, find the participants that lost their share of
        it. Map each one's account to the cause: a party was absent, so a bid or cash was missing.
        """
        if not (pair.undisturbed.succeeded and pair.disturbed.succeeded):
            return {}
        kept, lost = set(pair.disturbed.postings), defaultdict[str, list[Posting]](list)
        for posting in pair.undisturbed.postings:
            if posting not in kept:
                lost[posting.account].append(posting)
        parts = {}
        for account in lost:
            for share in relations.shares(pair.step, [("account", account)]):
                names = sorted(self._participants[share])
                postings = (posting for name in names for posting in lost.get(name, ()))
                lacked = self._delays.of_funds(postings, pair.disturbed.at_us)
                if (
                    part := merge_causes((self._inherited([share]), lacked))
                ) and part.kind == "absent":
                    parts[account] = part
        return parts

    def _changed_payouts(self, pair: Pair, owner: Callable[[str], str]) -> dict[str, Cause]:
        """Maps holders' accounts to the cause of their changed coupon or redemption, if ``pair``
        pays one with the same result code in both runs."""
        body, parts = body_of(pair.step), dict[str, Cause]()
        has_same_code = pair.undisturbed.code == pair.disturbed.code
        if (series := paid_series(body)) and has_same_code:
            for change in relations.net_difference(pair):
                if part := self._inherited([relations.holding(owner(change.account), series)]):
                    parts[change.account] = part
        return parts

    def _note_missed(self, pair: Pair, cause: Cause) -> None:
        for _, sale in relations.sale_keys(pair.step):
            self._missed[sale].append((pair, cause))

    def _inherited(self, keys: Iterable[Key]) -> Cause | None:
        """The cause of the latest earlier difference on one of ``keys``."""
        latest = max(
            filter(None, map(self._latest_causes.get, keys)),
            key=lambda change: change[0],
            default=None,
        )
        return latest and latest[1]

    def _own_cause(self, pair: Pair) -> Cause | None:
        """Return the cause of a difference that begins with this step or its deal, or None if it
        must come from other steps. The first of these cases that applies decides:

        - A fault sent the step, outside the plan: that fault.
        - Its deal already has a cause: that cause.
        - A wrong clock, a change of custodian or a missing registration explains it: that.
        - It has no result because an earlier step of its verb timed out: that step's deadline.
        - It was refused for lack of a licence: the fault that revoked the licence, if any.
        - It was dropped, or refused for another reason than lateness: None.
        - A leader put the close of its sale ahead of it: that leader.
        - It is a deal that was not delayed: missing funds or a related step, if they explain it.
        - Otherwise it lost a race with the close, missed a deadline or was left unfinished. The
          cause then includes the reason for its delay.
        """
        code = pair.disturbed.code
        if pair.row is None:
            return _cause("fault", pair)
        if (
            explanation := self._inherited([pair.deal])
            or self._wrong_clock(pair)
            or self._move(pair)
        ):
            return explanation
        if explanation := self._missing_registration(pair.row):
            return explanation
        if not code and (overdue := self._overdue_before(pair)):
            return _cause("deadline", overdue, self._delays.root(overdue))
        # The unlicensed firm may be the sender's custodian, which only the refusal's detail names.
        if code == E_LICENCE:
            match decode_refusal(pair.row.detail):
                case details.Detail(details.NO_LICENCE, fields):
                    return self._revocations.get((fields.name, fields.state))
        if code and code not in _MISSED:
            return None
        is_given_up = self._run.requests.stops.get(pair.key[0]) == E_DEADLINE
        is_open = pair.row.succeeded if pair.is_deal else pair.row.open or pair.row.is_faked
        if not (code or is_given_up or is_open):
            return None  # It was dropped, as a move's transfer is if there is nothing to take.
        close = self._close_of(pair) if code == E_LATE else None
        if close and close.disturbed.position > pair.disturbed.position:
            close = None  # the step missed a stated closing time; the close itself came later
        if close and (leader := self._by_leader(pair, close)):
            return leader
        until_us = close.disturbed.at_us if close else self._deadline_us(pair)
        root = self._delays.root(pair, min(until_us, self._end_of_bidding_us(pair)))
        if pair.is_deal and not root:
            explanation = self._lack_of_funds(pair) or self._cause_via_keys(
                pair, relations.named(pair)
            )
            explanation = explanation or self._cause_via_keys(
                pair, relations.holders(pair, self._limited)
            )
        kind: Kind = "race" if close else "deadline" if code or is_given_up else "unfinished"
        cause = explanation or _cause(kind, pair, root)
        if cause == Cause("unfinished", pair.step.party, pair.step.type) and pair.row.is_faked:
            return Cause(cause.kind, cause.party, cause.type, is_faked=True)
        return cause

    def _move(self, pair: Pair) -> Cause | None:
        """The cause if a step used an investor's old account because a change of custodian overtook
        it. Includes the reason for the step's delay."""
        move = self._roots.overtakes.of_steps.get(pair.key[0])
        if move is None:
            return None
        deal = self._steps[move.step]
        delay = self._delays.root(deal, move.at_us) if move.deal else None
        return Cause("move", deal.step.party, deal.step.type, move=move, delay=delay or UNSET)

    def _missing_registration(self, row: RequestRow) -> Cause | None:
        """The cause of a step that was never sent, since a party had not been registered."""
        root = self._roots.of(row)
        if row.offered_us is not None or root.step == row.step:
            return None
        if root.type != "PARTY_REGISTER" and row.reason != E_UNVERIFIED:
            return None
        first = self._steps[root.step]
        # If the registration succeeded, but only after its verb had timed out, it is not among the
        # differences. Then use the reason for its delay.
        return self._delays.known.get(first.key) or self._delays.root(first)

    def _overdue_before(self, pair: Pair) -> Pair | None:
        """If this step was dropped because its verb timed out, return the step that was overdue.
        That step may have succeeded later, and then is no difference itself."""
        if pair.row is None or pair.row.reason != E_DEADLINE:
            return None
        stops = self._run.requests.stops
        for other in self._deals[pair.deal]:
            step, _ = other.key
            if other is not pair and step is not None and stops.get(step) == E_DEADLINE:
                return other
        return None

    def _close_of(self, pair: Pair) -> Pair | None:
        """The step that closed the offer or auction of an order or bid, in the run with faults."""
        return next(map(self._closes.get, relations.sale_keys(pair.step)), None)

    @cached_property
    def _closes(self) -> dict[Key, Pair]:
        closes = (pair for pair in self.pairs if pair.step.type in ("AUCTION_CLOSE", "OFFER_CLOSE"))
        return {
            key: close
            for close in closes
            if close.disturbed.succeeded
            for key in relations.sale_keys(close.step)
        }

    def _end_of_bidding_us(self, pair: Pair) -> int:
        """Return the closing time of a bid's auction, if the bid met it in the run without faults;
        otherwise ``NEVER``."""
        bid = body_of(pair.step)
        book = self._books.get(bid.auction) if isinstance(bid, Bid | BidCommit) else None
        end_us = book.opening.closes_at_us if book else None
        return end_us if end_us and end_us > pair.undisturbed.at_us else NEVER

    def _deadline_us(self, pair: Pair) -> int:
        """The deadline of a step's trade or queued payment; ``NEVER`` if it has none."""
        return min(member.deadline_us for member in self._deals[pair.deal])

    def _wrong_clock(self, pair: Pair) -> Cause | None:
        """Blame the leader's clock if a step met its deadline by true time but missed it by block
        time, or the reverse."""
        baseline, faulty = pair.undisturbed, pair.disturbed
        if not faulty.code or (baseline.code in _MISSED) == (faulty.code in _MISSED):
            return None
        deadline_us, time = self._deadline_us(pair), faulty.ledger_time
        if faulty.code in _MISSED:
            is_wrong = faulty.at_us <= deadline_us < time.time_us
        else:
            is_wrong = time.time_us <= deadline_us < max(pair.step.at_us, time.proposed_us)
        if not is_wrong:
            return None
        return Cause("clock", self._run.requests.history.leader_before(time.proposed_us + 1))

    def _cause_elsewhere(self, pair: Pair) -> Cause:
        """The cause of a difference that other steps explain, or else the root of its delay."""
        cause = self._lack_of_funds(pair)
        for keys in relations.dependency_keys(pair, self._limited):
            cause = cause or self._cause_via_keys(pair, keys)
        root = self._delays.root(pair) if pair.is_late else None
        return cause or self._redated_delivery(pair) or root or _cause("unknown", pair)

    def _redated_delivery(self, pair: Pair) -> Cause | None:
        """Return the reason why an earlier delivery to this step's accounts fell on another day, or
        under other limits. Such a delivery has the same receipt in both runs, so it is not among
        the differences, but it changes a holding period or a coupon."""
        for key in relations.accounts(pair):
            for earlier, series in reversed(self._deliveries[key]):
                if earlier.disturbed.position >= pair.disturbed.position:
                    continue
                keys = [("type", "DAY_OPEN"), ("limits", series)]
                if cause := self._reordering(earlier, Needs(keys, keys), self._related):
                    return cause
        return None

    @cached_property
    def _deliveries(self) -> dict[Key, list[tuple[Pair, str]]]:
        """Account -> the steps that brought it a series with holder limits, each with that
        series."""
        deliveries = defaultdict(list)
        for pair in self.pairs:
            for posting in pair.disturbed.postings:
                if posting.asset in self._limited and posting.delta > 0:
                    deliveries["account", posting.account].append((pair, posting.asset))
        return deliveries

    def _lack_of_funds(self, pair: Pair) -> Cause | None:
        """Return the cause if the step's outcome differs because the funds for it differed."""
        needs, end_us = relations.funds_needed(pair), pair.disturbed.at_us or NEVER
        lacked = self._delays.of_funds(pair.undisturbed.postings, end_us) if needs.missing else None
        if lacked and lacked.kind == "absent":
            return lacked
        if inherited := self._inherited(needs.extra):
            return inherited
        swap = self._reordering(pair, needs, self._funds)
        if swap and swap.kind == "race" and pair.undisturbed.succeeded:
            # If an outage delayed the incoming cash, blame that outage. It is a race only if
            # another step spent the cash first.
            for credit in self._funds.fell_behind(pair, needs.missing):
                if (root := self._delays.root(credit, end_us)) and root.outage:
                    return _cause("outage", pair, root)
        return swap

    def _by_leader(self, slow: Pair, fast: Pair) -> Cause | None:
        """Return the leader's fault, if one put ``fast`` ahead of ``slow``."""
        swap = slow, fast, self._run.requests.history, self._faults
        return swapped_by_leader(*swap) or swapped_by_split(*swap)

    def _cause_via_keys(self, pair: Pair, keys: list[Key]) -> Cause | None:
        return self._inherited(keys) or self._reordering(pair, Needs(keys, keys), self._related)

    def _reordering(self, pair: Pair, needs: Needs, index: Overtaking) -> Cause | None:
        """If a related step changed places with this one, return the cause; otherwise None."""
        swaps = [(slow, pair) for slow in index.fell_behind(pair, needs.missing)]
        swaps += [(pair, fast) for fast in index.got_ahead(pair, needs.extra)]
        return self._cause_of_swaps(pair, swaps)

    def _cause_of_swaps(self, pair: Pair, swaps: list[tuple[Pair, Pair]]) -> Cause | None:
        """Return why steps changed places: a leader, whatever delayed the slower step, or else a
        race. Each of ``swaps`` is (the step that fell behind, the step that got ahead)."""
        if leader := merge_causes(self._by_leader(slow, fast) for slow, fast in swaps):
            return leader
        roots = (self._delays.root(slow, _overtaken_us(slow, fast)) for slow, fast in swaps)
        root = max(filter(None, roots), key=lambda cause: cause.kind == "absent", default=None)
        return _cause("race", pair, root) if swaps else None


def _overtaken_us(slow: Pair, fast: Pair) -> int:
    """The time up to which a delay of ``slow`` explains that ``fast`` overtook it. For a call of a
    contract, ``fast`` is only the first of the calls that may have mattered, so all of it does."""
    if relations.contract_keys(slow.step):
        return NEVER
    return fast.disturbed.at_us or NEVER


def _cause(kind: Kind, pair: Pair, root: Cause | None = None) -> Cause:
    """The cause of a difference that begins at ``pair``, given the ``root`` of its delay."""
    if root and root.kind not in ("outage", "slow"):
        return root
    return Cause(kind, pair.step.party, pair.step.type, root.outage if root else UNSET)
