"""Fuzzes the ledger by inserting random transactions between a market's planned ones (*steps*).

Purely random transactions would nearly all be refused. So each *probe* has an *aim*: the next step,
or an open *deal* (an auction, trade, offer or payment). For example, it may freeze the buyer's cash
just before a trade settles. A probe works as follows:

1. It generates a few transactions that name a ledger entry which the aim reads or writes.
2. It executes each without committing it (a ``DryRun``).
3. It sends the accepted one with the widest and rarest effect, sometimes with its amount raised to
   the ledger's limit. It also sends some refused ones, so that the checks see refusals too.

So that deals still finish, a probe that blocks a step may be undone, and a refused step is sent
again once the ledger would accept it. An entry's key is a tuple of its kind and its names, such as
("account", "bank-a/cash").
"""

from bisect import bisect
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from functools import cache
from itertools import accumulate, groupby
from operator import attrgetter, itemgetter
from typing import Final

from msgspec.structs import asdict, replace

from chainsim.explore.generate.market.candidates import Candidates, kinds_named_by
from chainsim.explore.generate.market.trials import RAISED, DryRun, Preview
from nodes.ledger import transactions as tx
from nodes.ledger.execution import Ledger
from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Key
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import MAX_AMOUNT, Series
from scenarios.support.rng import PPM
from scenarios.workload.approvals import Approving
from scenarios.workload.base import Context, Submission
from scenarios.workload.market.plan import Draft

RATES: Final = (0, PPM // 3, PPM // 3, PPM)
"""The mean number of probes (in millionths) before a step of usual size. Each run draws one."""
USUAL_SIZE: Final = 8
"""The number of kinds of entry that a step of usual size reads. A step's probes grow with the
square of its size."""
TRIALS: Final = 5
"""The number of transactions that one probe tries."""
DULL: Final = 10
"""The factor by which a transaction that hardly affects its aim is less likely to be sent."""
MAX_WAITING: Final = 12
"""The number of refused steps that are kept for another attempt."""
DEALS: Final[frozenset[str]] = frozenset({kinds.AUCTION, kinds.DVP, kinds.OFFER, kinds.PAYMENT})
ENDED: Final = ("SETTLED", "CANCELLED", "EXPIRED")
"""A deal is open unless it has one of these statuses."""
SUBJECTS: Final[frozenset[str]] = DEALS | {kinds.ACCOUNT, kinds.PARTY, kinds.SERIES}
"""The kinds of entry that decide which transaction types can refer to a given entry."""


class Prober:
    """Inserts extra transactions (probes) that interfere with one run's planned transactions."""

    def __init__(self, plan: Sequence[Submission], context: Context) -> None:
        self._plan: Final = plan
        self._context: Final = context
        self._stream: Final = (stream := context.stream("probes"))
        self._rate: Final = stream.pick(RATES)
        self._weights: Final = {type_: _weight(type_) for type_ in tx.BODIES}
        """The odds of trying each transaction type. Refusals lower them, and a success resets
        them."""
        self._preview: Final = Preview(context.genesis)
        self._candidates: Final = Candidates(
            self._preview, stream, sorted({step.at_us for step in plan})
        )
        self._models: Final[dict[str, list[Draft]]] = {type_: [] for type_ in tx.BODIES}
        """The planned transactions of each type, from which candidates copy fields."""
        self._seen: Final[Counter[Hashable]] = Counter()
        """The number of trials so far, by ``DryRun.signature``, which groups similar effects."""
        self._deals: Final[dict[Key, DryRun]] = {}
        """The last step of each deal."""
        self._inserted: Final[dict[Key, Draft]] = {}
        """The last probe that wrote each entry."""
        self._waiting: list[DryRun] = []
        """The planned transactions that the ledger has refused so far."""
        self._candidates.learn(context.genesis.policies)
        for step in plan:
            if draft := _draft_of(step):
                self._models[step.type].append(draft)
                self._candidates.learn(draft.body)

    def blocks(self, ledger: Callable[[], Ledger]) -> Iterator[list[Submission]]:
        """Yield the run's blocks. The caller must execute each on ``ledger()`` before the next."""
        for at_us, steps in groupby(self._plan, attrgetter("at_us")):
            self._preview.begin_block(ledger(), at_us)
            block = list(self._retry_refused())
            deals = [step for key, step in self._deals.items() if self._is_open(key)]
            # Probe two open deals. One whose last step moved or reserved value gets more probes.
            for deal in self._stream.sample(deals, 2):
                for _ in range(self._random_round(self._rate * (4 if deal.postings else 1) // 2)):
                    block += self._probe(deal)
            yield block + [sent for step in steps for sent in self._with_probes(step)]

    def _is_open(self, key: Key) -> bool:
        deal = self._preview.get(key)
        return deal is not None and deal.status not in ENDED

    def _retry_refused(self) -> Iterator[Submission]:
        """Resend the planned transactions that the ledger refused earlier but would accept now."""
        waiting, self._waiting = self._waiting[-MAX_WAITING:], []
        for old in waiting:
            # The result can differ only if an entry that the transaction read has changed.
            is_stale = any(self._preview.get(key) != value for key, value in old.read.items())
            trial = self._dry_run(old.step) if is_stale else old
            if trial.code == OK:
                yield self._send(trial)
            else:
                self._waiting.append(trial)

    def _with_probes(self, step: Submission) -> Iterator[Submission]:
        """Yield a planned transaction, after random ones that touch the same ledger entries."""
        trial = self._dry_run(step)
        size = len({key[0] for key in trial.read}) if trial.code == OK else 0
        for _ in range(self._random_round(self._rate * size**2 // USUAL_SIZE**2)):
            yield from self._probe(trial)
            trial = self._dry_run(step)
        yield self._send(trial)
        if trial.code != OK:
            self._waiting.append(trial)
            if self._stream.bits(1):
                yield from self._undo_probe(trial)

    def _probe(self, aim: DryRun) -> Iterator[Submission]:
        """Yield random transactions on the ledger entries of ``aim``; at most one is accepted."""
        stream, touched = self._stream, aim.read | aim.written
        self._candidates.aim_at(touched)
        accepted: list[tuple[int, Draft, DryRun]] = []
        for _ in range(TRIALS):
            target = stream.pick([*(aim.written if stream.below(3) else touched)] or [kinds.DAY])
            if not (draft := self._draft(target, aim)):
                continue
            trial = self._dry_run(draft)
            type_, signature = trial.step.type, trial.signature()
            self._seen[signature] += 1
            if trial.code == OK:
                self._weights[type_] = _weight(type_)
                accepted.append((self._score(trial, aim) // self._seen[signature], draft, trial))
                continue
            # Send a refused transaction mainly if its refusal is rare, or if the ledger crashed.
            self._weights[type_] = self._weights[type_] * 3 // 4
            odds = self._seen[signature] * (1 if target in trial.read else DULL)
            if trial.code == RAISED or stream.chance(2 * PPM // (1 + odds)):
                yield trial.step
        if not accepted:
            return
        score, draft, trial = max(accepted, key=itemgetter(0))
        # The best accepted transaction is sent with a probability of its score.
        if stream.chance(score):
            if stream.bits(1):
                trial, beyond = self._bisect_amount(draft, trial)
                yield from (refused.step for refused in beyond)
            self._inserted.update(dict.fromkeys(trial.written, draft))
            yield self._send(trial)

    def _score(self, trial: DryRun, aim: DryRun) -> int:
        """Score an accepted transaction, in ppm: higher if it writes more kinds of ledger entry,
        and low if it shares no entry with ``aim`` or only changes a deal's status."""
        score = PPM * len({key[0] for key in trial.written})
        only_advances_deal = DEALS & kinds_named_by(trial.step.type) and not trial.postings
        is_unrelated = trial.written.keys().isdisjoint((*aim.read, *aim.written))
        return score // DULL if only_advances_deal or is_unrelated else score

    def _draft(self, target: Key, aim: DryRun) -> Draft | None:
        """Generate a transaction that refers to the ledger entry ``target``; None if that fails. It
        may name only the kinds of deal that ``aim`` involves."""
        stream, names = self._stream, self._preview.names
        named = {kind for kind in SUBJECTS if not names[kind].keys().isdisjoint(target[1:])}
        if set(self._preview.genesis.currencies).intersection(target):
            named.add(kinds.SERIES)
        unrelated_deals = DEALS.difference(key[0] for key in (*aim.read, *aim.written))
        types = _types_naming(frozenset(named), unrelated_deals)
        # Pick a type by its weight.
        weight_sums = list(accumulate(self._weights[name] + 1 for name in types))
        if not types:
            return None
        type_ = types[bisect(weight_sums, stream.below(weight_sums[-1]))]
        model = stream.pick(self._models[type_]) if self._models[type_] else None
        draft = self._candidates.draw(
            type_, target, stream.pick((model, _draft_of(aim.step), None))
        )
        # The loader refuses most random settings, so a failure saved with them would not replay.
        if draft and isinstance(draft.body, tx.SettingsUpdate):
            return None
        # Sometimes replace the co-signatures by approvals signed in advance, perhaps just expired.
        if draft and draft.cosigners and not stream.below(8):
            until_us = self._preview.block.time_us + stream.pick((-1, 0, 0, PPM))
            terms = Approving(by=draft.cosigners, deadline=until_us, nonce=stream.bits(60))
            draft = replace(draft, cosigners=(), approving=terms)
        # Decoding rejects a transaction that violates its schema.
        return draft if draft and tx.decode(tx.Transaction(draft.body).encode()) else None

    def _bisect_amount(self, draft: Draft, trial: DryRun) -> tuple[DryRun, list[DryRun]]:
        """Bisect for the largest amount at which a transaction still writes the same entries.

        Returns (accepted trial, refused trials). If one unit more is refused, these are the trials
        at and above the limit. If it is accepted with another effect, it is the only one returned.
        """
        old = getattr(draft.body, "amount", None)
        if not isinstance(old, int | tx.Money):
            return trial, []
        unit = next(
            (entry.denomination for entry in trial.read.values() if isinstance(entry, Series)), 1
        )

        def tried(units: int) -> DryRun:
            new = units * unit if isinstance(old, int) else replace(old, amount=units * unit)
            return self._dry_run(replace(draft, body=replace(draft.body, amount=new)))

        low = max(1, (old if isinstance(old, int) else old.amount) // unit)
        high = min(low << 16, MAX_AMOUNT // unit)
        if (beyond := tried(high)).written.keys() == trial.written.keys():
            return trial, []
        while high - low > 1:
            middle = min(4 * low, (low + high) // 2)
            if (attempt := tried(middle)).written.keys() == trial.written.keys():
                low, trial = middle, attempt
            else:
                high, beyond = middle, attempt
        return (beyond, []) if beyond.code == OK else (trial, [beyond])

    def _undo_probe(self, refused: DryRun) -> Iterator[Submission]:
        """Yield a transaction that reverses the probe that blocked the step ``refused``, if one is
        found. Candidates are the types with the same fields, such as UNFREEZE for FREEZE."""
        # A step stops at the entry that blocks it, so blame a probe that wrote one of the last two.
        cause = next(filter(None, map(self._inserted.get, list(refused.read)[:-3:-1])), None)
        if cause is None:
            return
        fields = asdict(cause.body)
        for type_, cls in tx.BODIES.items():
            if cls.__struct_fields__ != tuple(fields):
                continue
            variants = (self._candidates.draw(type_, (), cause) for _ in range(TRIALS))
            for draft in (replace(cause, body=cls(**fields), approving=None), *variants):
                if draft and (trial := self._dry_run(draft)).code == OK:
                    after = trial.then(refused.step)
                    # The reversal helps if the step succeeds, or at least gets further.
                    if after.code == OK or len(after.read) > len(refused.read):
                        yield self._send(trial)
                        return

    def _random_round(self, ppm: int) -> int:
        """Round ``ppm`` / 1,000,000 up or down at random, so that the mean is exact."""
        return (ppm + self._stream.below(PPM)) // PPM

    def _dry_run(self, step: Submission | Draft) -> DryRun:
        sent = step.submission(0, self._context) if isinstance(step, Draft) else step
        return DryRun(self._preview.block, sent)

    def _send(self, trial: DryRun) -> Submission:
        if trial.code == OK:
            trial.commit()
        self._deals.update((k, trial) for k in trial.written if k[0] in DEALS)
        return trial.step


def _weight(type_: str) -> int:
    """The weight with which a transaction type is picked; higher if it has many fields."""
    return 4 * min(4, 1 + len(tx.BODIES[type_].__struct_fields__)) ** 2


@cache
def _types_naming(wanted: frozenset[str], unwanted: frozenset[str]) -> list[str]:
    """The transaction types that refer to all ``wanted`` kinds of entry and no ``unwanted`` one."""
    # Only the author of a contract knows which calls make sense, and writes them as a flow.
    # PAY_DUE does nothing unless such a call has declared a payment.
    unprobed = (tx.ContractCall, tx.PayDue)
    probed = (type_ for type_, body in tx.BODIES.items() if body not in unprobed)
    named = {type_: kinds_named_by(type_) & SUBJECTS for type_ in probed}
    return [
        type_
        for type_, referred in named.items()
        if (referred >= wanted if wanted else not referred) and not referred & unwanted
    ]


def _draft_of(step: Submission) -> Draft | None:
    transaction = tx.decode(step.operation)
    return Draft(step.party, transaction.body) if transaction else None
