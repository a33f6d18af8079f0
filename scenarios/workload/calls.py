"""``calls``: calls of contracts at a given rate, which a user's generator (a *flow*) supplies."""

import traceback
from collections.abc import Iterable, Iterator
from itertools import islice

from msgspec.structs import replace

from consensus.declaring.lookup import call_users_code, import_named, is_withheld
from consensus.errors import ConfigurationError
from nodes.ledger.transactions import ContractCall
from scenarios.errors import ScenarioError
from scenarios.support.rng import python_random
from scenarios.verbs.names import Names
from scenarios.verbs.parts import travel_hash
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError
from scenarios.workload.base import Context, Ordering, Submission
from scenarios.workload.steady import Steady


class Calls(Steady, frozen=True, kw_only=True, tag="calls"):
    """Calls of contracts from ``start`` until ``stop``. They don't wait for each other, carry data
    for the travel rule, and may be refused."""

    NEEDS_DAYS = False

    flow: str
    """A generator function as ``module:function``. It gets a seeded ``random.Random``, and yields
    pairs like ``("bob", "escrow.confirm(deal=7)")`` for as long as the load lasts. The parties must
    be in the genesis."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        if is_withheld(self.flow):  # A stored run is read, and has its transactions already.
            return
        for at_us, party, _, body in self._drawn(context):
            yield replace(Submission.of(at_us, party, body), may_be_refused=True)

    def as_verbs(self, context: Context) -> Iterator[Verb]:
        """Yield the same calls as single steps, which shrinking can remove one by one."""
        for at_us, party, text, _ in self._drawn(context):
            yield Verb(
                at=at_us, call=text, by=party, travel_data=party, expect_code=ANY_CODE, wait=False
            )

    def _drawn(self, context: Context) -> Iterator[tuple[int, str, str, ContractCall]]:
        """Yield the time, the party, the text and the transaction of each call."""
        names = Names(context.genesis)
        flow = self._started_flow(context)
        for number, at_us in enumerate(self.arrival_times(context), 1):
            try:
                party, text = _party_and_call(call_users_code(next, flow, None))
                party = names.owner(names.id_of(party), "")
                body = replace(context.read_call(text, names), travel_hash=travel_hash(party))
            except VerbError as error:
                raise VerbError("flow", f"call {number:,} of {self.flow}: {error}") from None
            yield at_us, party, text, body

    def _started_flow(self, context: Context) -> Iterator[object]:
        if ":" not in self.flow:
            raise VerbError("flow", 'expected a generator function, like "mine:orders"')
        function = import_named(self.flow, "flow")
        calls: Iterable[object] = call_users_code(function, python_random(context.stream("flow")))
        return iter(calls)

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        if problems := list(self.period_problems(context)):
            yield from problems
            return
        try:
            for _ in islice(self.submissions(context), None if context.has_duration else 1):
                pass
        except (ConfigurationError, VerbError) as error:
            yield ScenarioError("flow", str(error))
        except Exception as error:  # The flow is the user's code, which may raise anything.
            yield ScenarioError("flow", f"{self.flow} raised {self._described(error)}")

    def _described(self, error: Exception) -> str:
        """An exception of the flow, with the last line of its module that was running."""
        place, module = "", self.flow.partition(":")[0]
        for frame, line in traceback.walk_tb(error.__traceback__):
            if frame.f_globals.get("__name__") == module:
                place = f" ({frame.f_code.co_filename}, line {line})"
        return f"{type(error).__name__}: {error}{place}"

    def ordering(self, context: Context) -> Ordering:
        return "none"


def _party_and_call(item: object) -> tuple[str, str]:
    match item:
        case (str(party), str(text)):
            return party, text
        case None:
            raise VerbError("", "the flow has ended; let it loop, or set an earlier `stop`")
    raise VerbError("", f'expected a pair like ("bob", "escrow.confirm(deal=7)"), got {item!r}')
