"""``requests``: plain requests at a steady rate, for runs that test only consensus."""

from collections.abc import Iterator

from nodes.ledger.rules import RuleSet
from nodes.ledger.transactions import Noop
from scenarios.errors import ScenarioError, unknown
from scenarios.tables.genesis_spec import PartyId
from scenarios.workload.base import Context, Ordering, Submission
from scenarios.workload.steady import Steady


class Requests(Steady, frozen=True, kw_only=True, tag="requests"):
    """Requests without content (NOOP) at a steady rate, from ``start`` until ``stop``."""

    NEEDS_DAYS = False

    senders: tuple[PartyId, ...] = ()
    """The parties from which each request's sender is drawn. Left out: all parties in the genesis,
    except validators and parties that a fault makes malicious."""

    def _senders(self, context: Context) -> tuple[str, ...]:
        """The listed senders, or else all parties but validators and the excluded ones."""
        genesis = context.genesis
        voters = {validator.id for validator in genesis.validators}  # none, in an invalid scenario
        excluded = voters | context.excluded_parties
        return self.senders or tuple(p.id for p in genesis.parties if p.id not in excluded)

    def submissions(self, context: Context) -> Iterator[Submission]:
        stream, senders = context.stream("requests"), self._senders(context)
        for at_us in self.arrival_times(context):
            yield Submission.of(at_us, stream.pick(senders), Noop())

    def ordering(self, context: Context) -> Ordering:
        # Each request is sent at its planned time, and waits for no other.
        return "none"

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        yield from self.period_problems(context)
        yield from context.version_problems(RuleSet.noop, kind="requests")
        known = [party.id for party in context.genesis.parties]
        for index, name in enumerate(self.senders):
            yield from unknown(f"senders[{index}]", "party", name, known)
        if not self._senders(context):
            yield ScenarioError("", 'no party can send requests: set genesis.include = "clients"')
