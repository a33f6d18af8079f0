"""The methods with which a test sends requests: single transactions, or a party's verbs.

A *verb* is a party's action, such as ``pay``. Each request is also added to a scenario (the
*recording*), so that a failed test can be saved and run again.
"""

from collections.abc import Sequence
from typing import overload

from msgspec.structs import replace

from chainsim.results.history.request_log import Ticket
from chainsim.support.user_warnings import warn_of_scenario
from chainsim.testing.arguments.durations import Duration, duration_us
from chainsim.testing.arguments.faults import flatten_arguments
from chainsim.testing.arguments.transactions import Order
from chainsim.testing.errors import WrongUse, as_wrong_use
from chainsim.testing.operations.send_operations import SendOperations
from chainsim.testing.parties.party import SimulatedParty
from chainsim.testing.parties.pending import Pending, PendingTransaction, SeveralPending
from chainsim.testing.parties.session import Controls, PartySession
from nodes.ledger.transactions import Transaction
from scenarios.loading.cross_field_rules.sites import via_problems
from scenarios.verbs.spec import Verb
from scenarios.verbs.table import VERBS


class RequestOperations(SendOperations):
    """Sends the transactions and verbs of parties."""

    # ``Cluster`` sets these attributes.
    _controls: Controls
    _sessions: dict[str, PartySession]

    @overload
    def submit(  # type: ignore[overload-overlap]  # a string is a sequence of strings
        self, what: str | Order, /, *, client: str = "", via: str | None = None
    ) -> Pending: ...

    @overload
    def submit(
        self, *what: str | Order | Sequence[str | Order], client: str = "", via: str | None = None
    ) -> SeveralPending: ...

    def submit(
        self, *what: str | Order | Sequence[str | Order], client: str = "", via: str | None = None
    ) -> Pending | SeveralPending:
        """Submit each item from ``client`` (default: the first party with cash).

        A string is sent as a cash transfer with that label. The call doesn't wait, and the items
        travel side by side, so they may be executed in any order. ``via`` is the only entry node of
        each, also for its retransmissions. Returns a handle on the request, or a tuple of handles
        for a list or several items.
        """
        self._begin_operation("submit")
        if not what:
            raise WrongUse('submit() sends nothing: give a label, as in submit("a"), or a list')
        node = self._entry_node(via)
        sent = []
        for label, order in self._labels.orders(flatten_arguments(what), client):
            ticket = self._add_step(order.client, order.transaction, (), node)
            self._labels.sent[ticket] = label, order
            sent.append(
                PendingTransaction(self._stepper, label, ticket, order.transaction.encode())
            )
        is_single = len(what) == 1 and isinstance(what[0], str | Order)
        return sent[0] if is_single else SeveralPending(sent)

    def _entry_node(self, via: str | None) -> str:
        """Resolve ``via`` to a node's id, or to "" if it is None. Raises ``WrongUse``."""
        if via is None:
            return ""
        if not isinstance(via, str):
            raise WrongUse(f'via names one node, as in via="{self.nodes[0]}"; got {via!r}')
        node = self._id(via)
        if error := next(via_problems(self._recording.whole(), "via", node), None):
            raise WrongUse(str(error))
        return node

    def party(self, id_: str, *, timeout: Duration = "30s") -> SimulatedParty:
        """A party, with the interface of ``chainsim.Party`` and the verbs. It may be one that the
        test has onboarded. After ``timeout``, a call returns a result whose ``code`` is None."""
        return SimulatedParty(self._session(id_), duration_us(timeout))

    def _session(self, party: str) -> PartySession:
        with as_wrong_use():
            party = self._recording.live.planner.names.id_of(str(party))
        self._labels.check(party, "party")
        return self._sessions.setdefault(party, PartySession(self._controls, party))

    def _send(self, party: str, sent: Transaction, cosigners: tuple[str, ...], via: str) -> Ticket:
        self._require_running()
        for cosigner in cosigners:
            self._labels.check(cosigner, "co-signer")
        if self._recording.changes_past(self._stepper.now_us + 1, party, sent):
            raise WrongUse(
                f"transactions were already sent that are planned without this {sent.type}: "
                "send it before them, or write it into the scenario"
            )
        return self._add_step(party, sent, cosigners, via)

    def _add_step(
        self, party: str, sent: Transaction, cosigners: tuple[str, ...], via: str
    ) -> Ticket:
        """Record a transaction, and run the microsecond in which it is sent."""
        self._check_not_attackers({party})
        at_us = self._stepper.now_us + 1
        if not self._recording.add_step(at_us, party, sent, cosigners, via):
            self._stepper.rebuild()
        self._run(at_us)
        return self._stepper.last_ticket(party)

    def _send_verb(self, verb: Verb) -> None:
        """Add a verb to the recorded scenario, and run to its start a microsecond from now. Raises
        ``WrongUse`` if an attacker controls one of its senders."""
        self._require_running()
        if verb.expel:
            verb = replace(verb, expel=self._id(verb.expel))
        other_side = None if VERBS[verb.kind].is_payment else verb.to  # A payee sends nothing.
        sides = () if verb.seize else (verb.from_, other_side)  # Only authorities sign a seizure.
        senders = filter(None, (verb.by, *sides))
        self._check_not_attackers(set(map(self._recording.live.planner.names.id_of, senders)))
        at_us = self._stepper.now_us + 1
        if not self._recording.add_verb(at_us, verb):
            self._stepper.rebuild()
        self._simulation.measurement.names = self._recording.live.planner.names
        if warning := self._recording.warning(self._recording.verbs[-1]):
            warn_of_scenario(warning)
        self._run(at_us)

    def _require_running(self) -> None:
        self._predicates.refuse_operation()
        if self.has_ended:
            raise WrongUse("run() has ended the scenario: use run_for or settle to go on sending")
