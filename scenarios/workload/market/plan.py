"""The plan of the ``market`` workload, which fuzzes the ledger: transactions arranged in rounds.

A business day has ``ROUNDS_PER_DAY`` rounds, and the first one opens it. The transactions of a
round are planned for one instant, and so race with each other. *Generators*, one for each kind of
deal, share a ``Plan``: they add drafts to it, and take random choices and fresh ids from it.
"""

from collections.abc import Sequence
from datetime import date
from fractions import Fraction
from typing import Final

import msgspec

from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.instruments.pricing import UNIT_E4
from nodes.ledger.rules import Rule
from nodes.ledger.transactions import AnyBody, Transaction
from nodes.ledger.values.exchange_rates import rate_decimal
from scenarios.support.rng import PPM
from scenarios.values.derived_ids import opening_ids
from scenarios.workload.approvals import Approving, approved
from scenarios.workload.base import Context, Submission
from scenarios.workload.market.participants import Participants, Trader

ROUNDS_PER_DAY: Final = 4
UNKNOWN: Final = "unknown"
"""An id that names nothing on the ledger."""


class Draft(msgspec.Struct, frozen=True):
    """A generated transaction with its signers, before it is given a send time."""

    sender: str
    body: AnyBody
    cosigners: tuple[str, ...] = ()
    expiry_height: int = 0
    units: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The currencies of the amounts that the body gives as bare numbers."""
    reference: str = ""
    """An idempotency key; empty if there is none."""
    approving: Approving | None = None
    """Co-signatures that are given in advance."""

    def submission(self, at_us: int, context: Context) -> Submission:
        """The encoded transaction, planned for ``at_us``."""
        reference = self.reference or msgspec.UNSET
        transaction = Transaction(self.body, self.expiry_height, self.units, reference)
        if self.approving:
            transaction = approved(transaction, self.sender, self.approving, context)
        kind, operation = transaction.type, transaction.encode()
        return Submission(at_us, self.sender, kind, operation, self.cosigners)


class Plan:
    """A market workload's generated transactions, by the instants for which they are planned."""

    def __init__(
        self,
        context: Context,
        participants: Participants,
        start_us: int,
        stop_us: int,
        near_misses: int,
    ) -> None:
        """``near_misses`` is the probability, in ppm, that a transaction gets a slightly wrong
        variant."""
        self.context: Final = context
        self.genesis: Final = context.genesis
        self.participants: Final = participants
        self.near_misses: Final = near_misses
        self.stream: Final = context.stream("market")
        self._rate_digits: Final = context.stream("market/rate digits")
        self._timetable: Final = context.timetable(start_us)
        # The counts of rounds and of days are both rounded up.
        count = -(-self._timetable.within(start_us, stop_us) * ROUNDS_PER_DAY // context.day_us)
        self.rounds: Final[list[list[Draft]]] = [[] for _ in range(count)]
        self.days: Final = -(-count // ROUNDS_PER_DAY)
        self.paused: Final[set[int]] = set()
        """The rounds between a PAUSE and its UNPAUSE, which other generators skip."""
        self.claimed: Final[set[str]] = set()
        """The names, such as series ids, that a generator has reserved with ``claim``."""
        self.closed = context.closed()
        """The closed days, with the holidays that the plan adds."""
        self._dates: Final = [self.genesis.first_business_day]
        self._names = 0
        """The number of ids that ``name`` has handed out."""

    def add(self, round_: int, draft: Draft) -> None:
        """Add a transaction to a round; it is dropped if the workload has ended by then."""
        if 0 <= round_ < len(self.rounds):
            self.rounds[round_].append(draft)

    def time_us(self, round_: int) -> int:
        """The earliest virtual time at which a round is sent."""
        day, place = divmod(round_, ROUNDS_PER_DAY)
        start_us, length_us = self._timetable.span_us(day)
        return start_us + place * length_us // ROUNDS_PER_DAY

    def date_of(self, day: int) -> date:
        """The date of business day ``day``, counted from 0."""
        while len(self._dates) <= day:
            self._dates.append(next_business_day(self._dates[-1], self.closed))
        return self._dates[day]

    def close(self, day: int) -> date:
        """Make the date of business day ``day`` a holiday, and return it; later days move on."""
        holiday = self.date_of(day)
        self.closed = self.closed.union([holiday])
        del self._dates[day:]
        return holiday

    def name(self, prefix: str) -> str:
        """A new id for a party, account, series or order."""
        self._names += 1
        return f"{prefix}-m{self.context.index}-{self._names}"

    def account_name(self, party: str, prefix: str) -> str:
        """A new id for an account that ``party`` owns or keeps."""
        name = self.name(prefix)
        # Ledger rules without ``protected_names`` allow any id. The plain id is kept for them, so
        # that existing scenarios keep their traces.
        if not self.genesis.rules.protected_names:
            return name
        # With ``protected_names``, an account's id must be derived from its party's. If no valid id
        # exists, the ledger refuses the plain one, which is harmless in a fuzzing workload.
        return next(opening_ids(party, party, name), name)

    def key_of(self, party: str) -> bytes:
        """The public key with which a party's client signs."""
        return self.context.keys.party(party).public_key

    def claim(self, thing: str) -> bool:
        """Reserve a name, such as a series id, for one generator; False if it is taken."""
        is_free = thing not in self.claimed
        self.claimed.add(thing)
        return is_free

    def allows(self, rule: Rule) -> bool:
        """Whether to plan a transaction that needs the ledger feature ``rule``. The answer is
        always yes if the ledger's version has the feature, and otherwise 1 time in 8, to test the
        refusal."""
        return self.genesis.rules_version >= rule.since or self.one_in(8)

    def rate_between(self, low_e4: int, high_e4: int) -> Fraction:
        """Draw an exchange rate. Half have nine significant digits, if the rules keep those."""
        rate = Fraction(self.stream.between(low_e4, high_e4), UNIT_E4)
        if self.genesis.rules.exact_rates and self._rate_digits.bits(1):
            rate += Fraction(self._rate_digits.below(PPM), PPM * UNIT_E4)
        return Fraction(rate_decimal(rate))

    def one_in(self, count: int) -> bool:
        return self.stream.chance(PPM // count)

    def pick[T](self, *choices: T) -> T:
        return self.stream.pick(choices)

    def trader(self, *besides: Trader, among: Sequence[Trader] = ()) -> Trader:
        """A random trader from ``among`` (default: all), avoiding ``besides`` if possible."""
        among = among or self.participants.traders
        return self.stream.pick([t for t in among if t not in besides] or among)
