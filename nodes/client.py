"""A client: signs and sends requests, and accepts a result after enough equal replies (rule 31).

Up to f validators may answer falsely, so a result is *final* only once f+1 agree on it. A request
first goes to the protocol's contacts (in PBFT the primary). After a request time-out it is
retransmitted to every validator, so that they can replace a primary that ignores it (rule 21,
``client_retries``). Validators announce an epoch with changed settings, such as time-outs and
leaders. A client learns of any other epoch, or one that it missed, from its next reply.

Requests are numbered from 1, and the ledger executes each number once, which makes retransmission
safe. Outstanding numbers stay less than ``window`` apart, because validators forget those below a
client's window (rule 30). Further submissions queue in order.

An *entry node* is a node that the client trusts to forward a request and report its result. A
request that names one (``Submit.via``) goes only to that node, and only that node's reply counts.

After a restart the client resends its pending requests (``client_log``) and continues with the next
number. If the disk is lost, that number comes from the clock, as in Castro and Liskov's paper. No
earlier request has it, because no client signs one request per microsecond.

Rule numbers are those of ``consensus/pbft/README.md``.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Final

import msgspec

from consensus.crypto import Signer
from consensus.effects import Broadcast, Compute, Effect, Send
from consensus.events import Boot, Event, KeyLost, Receive, Submit, TimerFired
from consensus.idle import Idle, Skip
from consensus.messages import (
    CertifiedState,
    CoSignature,
    FetchProof,
    Reply,
    Request,
    StateProof,
    signed,
)
from consensus.replica_state.configurations import Configurations
from consensus.support.elapsed import Elapsed
from consensus.types import Committee, NodeId, View, original_of
from nodes.chain_spec import ChainSpec, padding
from nodes.client_log import ClientLog
from nodes.client_retries import RETRANSMIT, Outstanding, RetrySchedule
from nodes.effects import RequestFinal, RequestSigned, SubmissionRefused
from nodes.entry import AddressedRequest
from nodes.ledger.values.replies import PASSED

MAX_UNANSWERED: Final = 4
"""Unanswered transmissions after which a client suspects that its committee was replaced. If the
committee tolerates no failure, one is enough: the chain can then have gone on only with another."""
QUEUE_FULL: Final = "queue-full"
WINDOW_PASSED: Final = "window-passed"
"""The ``SubmissionRefused`` reason for a request number that fell below the client's window."""
KEY_REPLACED: Final = "key-replaced"
"""The reason for a request that validators ignore, because its party has another key by now."""
LATER_REPLIES: Final = 512
"""Replies of a later epoch kept for one request: as many as the largest committee has members."""


class Client:
    """The ``Node`` of a party that sends transactions.

    ``party`` is its name in the ledger and ``signer`` its key. ``cosigners`` are the keys of
    parties that countersign, locally, when ``Submit`` names them. If the known committee stays
    silent, the client asks all known nodes (the *directory*) for the current one. ``keys_of``
    returns the public keys of an entry node, which need not be in any committee.
    """

    def __init__(
        self,
        id: NodeId,  # noqa: A002
        party: str,
        spec: ChainSpec,
        signer: Signer,
        cosigners: Mapping[str, Signer],
        keys_of: Callable[[NodeId], Iterable[bytes]] = lambda _node: (),
    ) -> None:
        genesis = spec.genesis
        self.id: Final = id
        self.party: Final = party
        self._chain: Final = genesis.hash
        first = spec.declared.as_followed(genesis.committee)
        self._configurations: Final = Configurations(first, genesis.hash, spec.verifier)
        self._signer: Final = signer
        self._cosigners = cosigners
        self._keys_of: Final = keys_of
        self._verifier: Final = spec.verifier
        self._window: Final = genesis.policies.request_window
        assert self._window > 0, "a client without a window sends nothing"
        self._directory: Final = spec.directory
        self._contacts: Final = spec.declared.contacts
        self._replies_needed: Final = spec.clients.replies_needed
        self._padding: Final = padding(spec.clients.payload_bytes)
        self._elapsed: Final = Elapsed()
        self._view: View = 0
        self._counts_since = first.epoch
        """The oldest epoch whose replies count: only settings have changed since then."""
        self._first_parameters: Final = spec.parameters
        self._limits: Final = spec.parameters.limits
        self._log: Final = ClientLog(self._limits.client_rewrite_after)
        self._claimed = False
        """Whether ``claim_number`` reserved numbers that are not yet in the log."""
        self._ticket = 0
        """The highest *ticket* received: the caller's own consecutive number for a submission."""
        self._queued: deque[Submit] = deque()
        self._outstanding: dict[int, Outstanding] = {}
        self._retries: Final = RetrySchedule(spec.parameters, self._outstanding)

    @property
    def committee(self) -> Committee:
        """The newest committee proven to this client (rule 29)."""
        return self._configurations.newest

    def add_cosigners(self, signers: Mapping[str, Signer]) -> None:
        """Let later submissions name these parties as co-signers."""
        self._cosigners = {**self._cosigners, **signers}

    def claim_number(self) -> int:
        """Reserve the next request number for the caller; this client will not use it."""
        self._claimed = True
        self._log.number += 1
        return self._log.number - 1

    @property
    def last_number(self) -> int:
        """The highest request number that this client has used or skipped."""
        return self._log.number - 1

    def skip_numbers(self, up_to: int) -> None:
        """Leave the numbers up to ``up_to`` to another signer of the party. They are not logged, so
        the caller must repeat this after a restart."""
        self._log.number = max(self._log.number, up_to + 1)

    @property
    def outstanding(self) -> int:
        """The number of submissions that aren't final yet, including queued ones."""
        return len(self._outstanding) + len(self._queued)

    @property
    def open_numbers(self) -> Collection[int]:
        """The numbers of the requests that are sent but not final."""
        return self._outstanding.keys()

    @property
    def open_requests(self) -> list[Request]:
        """The requests that are sent but not final."""
        return [waiting.request for waiting in self._outstanding.values()]

    def _via(self, number: int) -> NodeId:
        """The entry node that an open request names; empty if it names none, or isn't open."""
        opened = self._log.open.get(number)
        return (opened and opened.via) or ""

    def _entry_node_of(self, number: int) -> NodeId:
        """The node through which a request is sent at present; empty if it goes directly."""
        return self._via(number)

    def waits_for(self) -> str:
        """Describe the replies that the oldest pending request lacks, for stall reports."""
        if not self._outstanding:
            return "nothing"
        number, first = next(iter(self._outstanding.items()))
        if node := self._entry_node_of(number):
            return (
                f"the reply of its entry node {node} to request {number}, "
                f"after sending {first.sent} times; {self.outstanding} submissions are open"
            )
        return (
            f"{self._replies_needed(self.committee)} equal replies to request {number}, "
            f"holds {len(first.answers)} after sending {first.sent} times; "
            f"{self.outstanding} submissions are open"
        )

    def idle(self, now_us: int) -> Idle | None:
        """Describe the client's periodic retransmissions, so that idle time can be skipped."""
        return self._retries.idle(self._elapsed.peek(now_us))

    def skip(self, skip: Skip) -> None:
        """Postpone all retransmissions by the idle time that the simulator has skipped."""
        self._retries.postpone(skip.moved_us[RETRANSMIT], skip.periods[self.id][RETRANSMIT])

    def steady_requests(self, now_us: int) -> list[Request]:
        """Return the open requests if the client only keeps broadcasting them at its longest retry
        interval, so that the simulator can fast-forward it. Otherwise return an empty list."""
        waiting = self._outstanding.values()
        if any(id_ not in self.committee for id_ in self._directory):
            return []  # it also asks the nodes outside the committee for a newer one
        if any(open_.later for open_ in waiting):
            return []  # it has replies from a later epoch, and also asks for that epoch's proof
        if any(map(self._via, self._outstanding)):
            return []  # requests with an entry node are not broadcast
        is_steady = self._retries.is_steady(self._elapsed.peek(now_us))
        return [open_.request for open_ in waiting] if is_steady else []

    def skip_retransmissions(self, now_us: int) -> tuple[list[tuple[Request, int]], int]:
        """Act as if the ``steady_requests`` had been retransmitted until just before ``now_us``.

        Returns each request with the number of its broadcasts, and the time until the timer is due.
        """
        return self._retries.repeat_until(self._elapsed.peek(now_us))

    def handle(self, event: Event) -> list[Effect]:
        """Handle Boot, Submit, Receive, TimerFired or KeyLost, and return the effects in order."""
        now_us = self._elapsed.at(event.now_us)
        if self._claimed:
            self._claimed = False
            return [self._log.used(), *self._handle(event, now_us)]
        return self._handle(event, now_us)

    def _handle(self, event: Event, now_us: int) -> list[Effect]:
        if isinstance(event, Receive):
            message = event.message
            if isinstance(message, Reply):
                if via := self._via(message.number):
                    return self._on_entry_reply(message, now_us, (original_of(via),))
                return self._on_reply(message, now_us)
            if isinstance(message, StateProof):
                return self._on_state_proof(message, now_us)
        elif isinstance(event, Submit):
            return self._enqueue(event, now_us)
        elif isinstance(event, TimerFired) and event.key == RETRANSMIT:
            return self._retransmit(now_us)
        elif isinstance(event, Boot) and event.log:
            return self._recover(event, now_us)
        elif isinstance(event, KeyLost) and event.number in self._outstanding:
            return self._give_up(event.number, now_us)
        return []

    def _recover(self, boot: Boot, now_us: int) -> list[Effect]:
        """After a restart, resend all pending requests to every validator."""
        log, skipped = self._log, self.last_number
        log.read(boot.log)
        self.skip_numbers(skipped)
        self._ticket = log.ticket
        for certified in log.ends:
            self._enter_epoch(certified)
        effects: list[Effect] = []
        for number, opened in log.open.items():
            self._outstanding[number] = Outstanding(opened.request, now_us)
            effects.append(RequestSigned(opened.request, opened.ticket, self._via(number)))
        return [*effects, *self._retransmit(now_us)]

    def _give_up(self, number: int, now_us: int) -> list[Effect]:
        """Close a request that was signed with a replaced key, so that it is never sent again."""
        self._close(number)
        refused = SubmissionRefused(self._log.open[number].ticket, number, KEY_REPLACED)
        return [refused, self._log.settled(number), *self._send_next(now_us)]

    def _close(self, number: int) -> Outstanding:
        """Stop waiting for the result of a request."""
        return self._outstanding.pop(number)

    def _enqueue(self, submit: Submit, now_us: int) -> list[Effect]:
        """Queue a submission. A gap in tickets reveals a lost disk, so skip request numbers."""
        if submit.ticket > self._ticket + 1:
            self._skip_ahead(now_us)
        self._ticket = max(self._ticket, submit.ticket)
        if len(self._queued) >= self._limits.client_queue:
            return [SubmissionRefused(submit.ticket, 0, QUEUE_FULL)]
        self._queued.append(submit)
        return self._send_queued(now_us)

    def _skip_ahead(self, now_us: int) -> None:
        """Set the next request number to the time in microseconds, which no request has used."""
        self._log.number = max(self._log.number, now_us)

    def _send_queued(self, now_us: int) -> list[Effect]:
        """Sign and send the queued submissions that fit into the request window."""
        effects: list[Effect] = []
        while self._queued and self._has_room():
            submit = self._queued.popleft()
            request, signatures = self._sign(submit)
            self._outstanding[request.number] = Outstanding(
                request, now_us + self._retries.timeout_us
            )
            # The log write comes before the send. Otherwise a crash could make the client use this
            # number again for another operation, which would then never be executed.
            effects += (
                Compute(signatures=signatures),
                self._log.opened(request, submit.ticket, submit.via),
                RequestSigned(request, submit.ticket, submit.via),
                *(self._send_addressed(request) or self._send(request)),
            )
        if effects:
            effects += self._retries.on_sent(now_us)
        return effects

    def _send(self, request: Request) -> list[Effect]:
        """Send a request to the validators that the protocol wants to get it first."""
        return [Send(to, request) for to in self._contacts(self.committee, self._view)]

    def _send_addressed(self, request: Request) -> list[Effect]:
        """Send a request to its own entry node; no effects if it has none."""
        via = self._via(request.number)
        return [Send(via, AddressedRequest.of(request))] if via else []

    def _has_room(self) -> bool:
        """Whether the next number is within one window of the oldest outstanding request."""
        number = self._log.number
        return number - next(iter(self._outstanding), number) < self._window

    def _sign(self, submit: Submit) -> tuple[Request, int]:
        """Build and sign the next request; also return the number of signatures made."""
        request = Request(
            chain=self._chain,
            epoch=0,
            sender=self.party,
            number=self._log.number,
            operation=submit.operation,
            public_key=self._signer.public_key,
            padding=self._padding,
            # Omit co-signers whose keys are unknown; the ledger reports the missing signature.
            cosignatures=tuple(
                CoSignature(party, self._cosigners[party].public_key, b"")
                for party in submit.cosigners
                if party in self._cosigners
            ),
        )
        if request.cosignatures:
            payload = request.signing_bytes
            cosignatures = tuple(
                msgspec.structs.replace(c, signature=self._cosigners[c.party].sign(payload))
                for c in request.cosignatures
            )
            request = msgspec.structs.replace(request, cosignatures=cosignatures)
        return signed(request, self._signer), 1 + len(request.cosignatures)

    def _on_reply(self, reply: Reply, now_us: int) -> list[Effect]:
        """Count a validator's verified reply; enough equal replies make the request final."""
        open_ = self._outstanding.get(reply.number)
        if open_ is None or reply.client != self.party or reply.chain != self._chain:
            return []
        committee, sender = self.committee, reply.sender
        # Replies count only under the keys of a committee that has been proven to this client.
        if reply.epoch > committee.epoch:
            return self._ask_for_committees(open_, reply)
        # Each validator counts once, or a Byzantine one could make a result final by repeating it.
        if reply.epoch < self._counts_since or sender not in committee or sender in open_.answers:
            return []
        effects: list[Effect] = [Compute(verifications=1)]
        key = committee.public_key(sender)
        if not self._verifier.verify(key, reply.signing_bytes, reply.signature):
            return effects
        open_.answers[sender] = reply.result
        open_.views[sender] = reply.view if reply.epoch == committee.epoch else 0
        agreeing = [who for who, result in open_.answers.items() if result == reply.result]
        if len(agreeing) < self._replies_needed(committee):
            return effects
        # At least one of these validators is honest, so the lowest of their views can't be forged
        # to lie in the future.
        view = min(open_.views[who] for who in agreeing)
        effects += self._accept(reply, now_us)
        if view > self._view:
            effects += self._follow_view(view)
        return effects + self._send_next(now_us)

    def _on_entry_reply(self, reply: Reply, now_us: int, nodes: Collection[NodeId]) -> list[Effect]:
        """Accept the signed answer of any of the entry ``nodes`` that were given the request."""
        node = reply.sender
        if reply.client != self.party or reply.chain != self._chain or node not in nodes:
            return []
        effects: list[Effect] = [Compute(verifications=1)]
        verify = self._verifier.verify
        if not any(
            verify(key, reply.signing_bytes, reply.signature) for key in self._keys_of(node)
        ):
            return effects
        return effects + self._accept(reply, now_us, via=node) + self._send_next(now_us)

    def _accept(self, reply: Reply, now_us: int, via: NodeId = "") -> list[Effect]:
        """Close a request with the result in ``reply``; ``via`` is the entry node that gave it."""
        effects: list[Effect] = []
        open_ = self._close(reply.number)
        self._retries.on_result(reply.number, now_us)
        # The ledger's window has moved past this number, so its result can't be learnt any more.
        if reply.result == PASSED:
            ticket = self._log.open[reply.number].ticket
            effects.append(SubmissionRefused(ticket, reply.number, WINDOW_PASSED))
            self._skip_ahead(now_us)
        else:
            digest = open_.request.digest
            effects.append(RequestFinal(self.id, reply.number, reply.result, digest, via))
        effects.append(self._log.settled(reply.number))
        return effects

    def _send_next(self, now_us: int) -> list[Effect]:
        """After a result, send the retransmissions that the rate limit had skipped, and the queued
        submissions that now fit into the window."""
        effects: list[Effect] = []
        for request in self._retries.take_skipped():
            effects += self._send_addressed(request) or self._send(request)
        effects += self._retries.end_back_off(now_us)
        effects += self._send_queued(now_us)
        if not self._outstanding:
            effects.append(self._retries.cancel_timer())
        return effects

    def _follow_view(self, view: View) -> list[Effect]:
        """Adopt ``view`` and send unanswered requests to its primary, if that has changed."""
        before = self._contacts(self.committee, self._view)
        self._view = view
        added = [to for to in self._contacts(self.committee, view) if to not in before]
        # A request that was retransmitted has gone to all validators already.
        waiting = self._outstanding.values()
        sent_once = (entry for entry in waiting if entry.sent == 1 and not entry.answers)
        direct = (open_.request for open_ in sent_once if not self._via(open_.request.number))
        return [Send(to, request) for request in direct for to in added]

    def _ask_for_committees(self, open_: Outstanding, reply: Reply) -> list[Effect]:
        """Buffer a reply from a later epoch, and ask its sender to prove the new committee."""
        if len(open_.later) >= LATER_REPLIES or reply.sender in open_.later:
            return []
        open_.later[reply.sender] = reply
        return [Compute(signatures=1), Send(reply.sender, self._proof_query())]

    def _proof_query(self, signer: Signer | None = None) -> FetchProof:
        question = FetchProof(self._chain, self.committee.epoch, self.party, self.id)
        return signed(question, signer or self._signer)

    def _on_state_proof(self, proof: StateProof, now_us: int) -> list[Effect]:
        """Adopt each later committee that a quorum of its predecessor has signed (rule 29)."""
        effects: list[Effect] = []
        before, verifications = self.committee, 0
        for certified in proof.states:
            if certified.state.epoch != self.committee.epoch + 1:
                continue
            verifications += len(certified.proof)
            if len(certified.proof) > self.committee.n:
                break
            if not self._configurations.is_valid(certified):
                break
            if self._enter_epoch(certified):
                effects.append(self._log.followed(certified))
            effects += self._recount_replies(now_us)
        if verifications:
            effects.append(Compute(verifications=verifications))
        # A committee that tolerates no failure may have had nobody left to pass the requests on.
        if not before.f and (
            added := tuple(id_ for id_ in self.committee.ids if id_ not in before)
        ):
            for number, open_ in self._outstanding.items():
                if not (open_.answers or open_.later or self._entry_node_of(number)):
                    effects.append(Broadcast(added, open_.request))
        return effects

    def _enter_epoch(self, certified: CertifiedState) -> bool:
        """Adopt the committee and time-outs that a verified checkpoint names, if they are new."""
        old = self.committee
        is_new = self._configurations.learn(certified)
        new = self.committee
        is_retuned = new.settings.configured != old.settings.configured
        if is_new and not (is_retuned and new.members == old.members):
            self._counts_since = new.epoch
        self._retries.configure(new.settings.over(self._first_parameters))
        return is_new

    def _recount_replies(self, now_us: int) -> list[Effect]:
        """In a new epoch, discard the replies of other members and count the buffered new ones."""
        effects: list[Effect] = []
        self._view = 0
        for open_ in list(self._outstanding.values()):
            # An announcement may overtake replies, which must not cost the client a time-out.
            if self._counts_since == self.committee.epoch:
                open_.answers = {}
            later = open_.later
            open_.views, open_.later = dict.fromkeys(open_.answers, 0), {}
            for reply in later.values():
                if reply.epoch > self.committee.epoch:
                    open_.later[reply.sender] = reply
                else:
                    effects += self._on_reply(reply, now_us)
        return effects

    def _retransmit(self, now_us: int) -> list[Effect]:
        """Resend overdue requests to all validators and re-arm the timer."""
        effects: list[Effect] = []
        is_behind = unanswered = False
        for open_ in self._retries.take_due(now_us):
            if addressed := self._send_addressed(open_.request):
                effects += addressed
                continue
            effects.append(Broadcast(self.committee.ids, open_.request))
            is_behind = is_behind or bool(open_.later)
            is_patient = self.committee.f > 0 and open_.sent < MAX_UNANSWERED
            unanswered = unanswered or not (open_.answers or open_.later or is_patient)
        # If no known validator answers, all of them may have been replaced, so ask other nodes too.
        others = tuple(id_ for id_ in self._directory if unanswered and id_ not in self.committee)
        if is_behind or others:  # a query or its response was lost or incomplete
            effects.append(Compute(signatures=1))
            effects.append(Broadcast(self.committee.ids + others, self._proof_query()))
            # During a key rotation, the ledger may already know only the new key, so ask with both.
            if new_key := self._cosigners.get(self.party):
                effects.append(Compute(signatures=1))
                effects.append(Broadcast(self.committee.ids + others, self._proof_query(new_key)))
        return effects + self._retries.set_timer(now_us)
