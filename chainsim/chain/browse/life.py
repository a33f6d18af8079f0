"""Builds a transaction's *life*: the timeline from when it was due until it was final or settled.

A typical life reads: due, sent, proposed, committed in block 7, final. The chain browser shows it
with the faults and view changes that happened meanwhile.

The events come from the client's record of the request (``RequestRow``), the run's summary, the
chain's receipts, and the *trace*, the run's log of events. There, ``Signed`` records a signed
message, and ``Reached`` a protocol step such as a new view. Only the proposals of the decided batch
are shown, because the trace doesn't list the requests of other batches. A chain that is read from a
real validator's folder has no clients' records, so there a life begins with its block.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import Final

import msgspec

from chainsim.chain import lookup
from chainsim.chain.browse import traced
from chainsim.chain.browse.blocks import BlockReader
from chainsim.chain.browse.entries import QUEUEING, Entries, id_of, references_of
from chainsim.chain.browse.held_requests import holds
from chainsim.chain.browse.outcomes import Stage
from chainsim.chain.browse.values import Event, Posting, ShownEntry, Transaction
from chainsim.chain.lookup import PostingRow, ReceiptRow, RequestRow
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.support.text.names import names, node_display_name
from chainsim.support.text.quantities import seconds
from chainsim.trace.records import Reached, Record, Signed
from consensus.declaration import LEADER_ELECTED

WAITS: Final = {
    "held": "for an absent party or an earlier step",
    "client_down": "while its client was down",
    "window": "for its client's earlier requests",
    "client_cpu": "for its client's CPU",
    "pool": "to be proposed",
    "consensus": "for the validators to agree",
    "reply": "for the replies",
}
"""The stages of a request's wait -> their wording. Each is a field ``<key>_us`` of
``RequestRow``."""
_VIEW_EVENTS: Final = {
    "view-change-started": "{nodes} asked for {view}, to replace the leader",
    "new-view-entered": "{view} began",
    LEADER_ELECTED: "{nodes} was elected leader of {view}",
}
_PROPOSALS: Final = ("pre-prepare", "proposal")
_TRACED: Final = f'":"(?:{"|".join(("request", *_PROPOSALS, *_VIEW_EVENTS))})",'.encode()
"""Matches the lines of the trace that a life needs, so that no others are decoded."""
_LISTED_RETRIES: Final = 3
"""If a request was sent again more often than this, one event sums up the retries."""
_TIME: Final = attrgetter("at_us")


class Lives:
    """Turns the entries of a chain's list of transactions into detailed ``Transaction`` views."""

    def __init__(self, entries: Entries, blocks: BlockReader) -> None:
        self._entries: Final = entries
        self._blocks: Final = blocks
        self._source: Final = entries.source

    def transactions(self, entries: Sequence[ShownEntry]) -> list[Transaction]:
        """Adds the details to each entry. The trace is read for all of them together."""
        rows = list(map(self._rows, entries))
        spans = [self._wait_span_us(request) for _, request in rows if request]
        records = list(traced.records(self._source.trace, _TRACED, spans)) if spans else []
        records.sort(key=_TIME)
        held_ends_us = [
            self._wait_span_us(request)[1] for _, request in rows if request and request.was_held
        ]
        held = holds(self._source, max(held_ends_us)) if held_ends_us else {}
        heights = {receipt.height for receipt, _ in rows if receipt}
        postings = lookup.postings_by_receipt(self._source.database, heights)
        return [
            self._build_transaction(entry, *row, records, held, postings)
            for entry, row in zip(entries, rows, strict=True)
        ]

    def _rows(self, entry: ShownEntry) -> tuple[ReceiptRow | None, RequestRow | None]:
        """An entry's receipt and its client's record; either may be missing."""
        if entry.height is None:
            return None, self._entries.unordered[entry.id]
        database = self._source.database
        [receipt] = lookup.receipts(database, height=entry.height, position=entry.position)
        return receipt, self._entries.request(receipt)

    def _wait_span_us(self, request: RequestRow) -> tuple[int, int]:
        """The start and the end of the time during which a request's client waited."""
        start_us = request.due_us if request.due_us is not None else request.sent_us or 0
        if request.wait_us is None and self._source.summary:
            return start_us, self._source.summary.virtual_time_us
        return start_us, (request.start_us or start_us) + (request.wait_us or 0)

    def _build_transaction(
        self,
        entry: ShownEntry,
        receipt: ReceiptRow | None,
        request: RequestRow | None,
        records: list[Record],
        held: dict[RequestRow, str],
        postings: dict[tuple[int, int], list[PostingRow]],
    ) -> Transaction:
        """Adds the life, the postings and the notes to one entry. ``records`` are sorted by time,
        and ``held`` says what each request that was held back had waited for."""
        source, fields = self._source, msgspec.structs.asdict(entry)
        notes = source.notes
        events: list[Event] = []
        if request:
            start_us, end_us = self._wait_span_us(request)
            first = bisect_left(records, start_us, key=_TIME)
            records = records[first : bisect_right(records, end_us, key=_TIME)]
            # A fault can also delay the cash for which a queued payment waits.
            events += self._fault_events(start_us, end_us + (entry.queued_us or 0))
            waits = {part: getattr(request, f"{part}_us") for part in WAITS}
            fields["waits_us"] = {part: wait_us for part, wait_us in waits.items() if wait_us}
            if request.was_held:
                fields["held"] = held.get(request, "")
            events += self._client_events(request, records)
            events += self._view_change_events(records)
            # ``present`` is set while the run is still going on.
            if source.present:
                notes += ("Faults, retries and view changes are shown only after the run.",)
            elif not source.trace.is_file():
                notes += ("The run has no trace, so retries and view changes are not shown.",)
        elif entry.hash:
            notes += ("No client's record says when it was sent or became final.",)
        if receipt:
            notes += tuple(self._id_clash_notes(receipt))
            if request:
                events += self._proposals(receipt.height, request, records)
            events += self._chain_events(receipt)
            rows = postings.get((receipt.height, receipt.position), ())
            fields["postings"] = tuple(
                Posting(row.account, row.partition, source.amount(row.delta, row.asset))
                for row in rows
            )
            # A payment imported from a user's log gets a new id if its reference in the log is not
            # a valid id. List both.
            steps = (stage.receipt for stage in self._entries.outcomes.stages(receipt))
            logged = map(self._entries.log_reference, steps)
            references = filter(None, (*logged, *references_of(receipt)))
            fields["references"] = tuple(dict.fromkeys(references))
            fields["cosigners"] = tuple(receipt.cosigners.split(",")) if receipt.cosigners else ()
            fields["body"] = msgspec.to_builtins(receipt.body)
        events.sort(key=lambda event: (event.at_us is None, event.at_us))
        return Transaction(notes, **fields, life=tuple(events))

    def _client_events(self, request: RequestRow, records: list[Record]) -> Iterator[Event]:
        """Yields the client's events: due, sent, sent again and final."""
        is_held_up = request.was_held or request.client_down_us or request.window_us
        if request.sent_us is None or is_held_up:
            yield Event(request.due_us, "due", "due")
        if request.sent_us is None:
            return
        yield Event(request.sent_us, "sent", f"sent by {node_display_name(request.client)}")
        this_request = "request", request.client, request.number
        sendings = {
            record.at_us
            for record in records
            if isinstance(record, Signed)
            and (record.type, record.node, record.sequence) == this_request
        }
        # Skip the original send. Its record can be later than ``sent_us``, so times can't tell.
        retries = sorted(sendings)[1:]
        if len(retries) > _LISTED_RETRIES:
            # The simulator skips idle time without recording retries, so no count is given.
            text = f"sent again, and then repeatedly for {seconds(retries[-1] - retries[0])}"
            yield Event(retries[0], "sent-again", text)
        else:
            yield from (Event(at_us, "sent-again", "sent again") for at_us in retries)
        if request.final_us is not None:
            yield Event(request.final_us, "final", f"final: its client has the code {request.code}")

    def _view_change_events(self, records: list[Record]) -> Iterator[Event]:
        """Yields the view changes in ``records``, each once and not for every validator."""
        has_rounds = bool(self._source.protocol and self._source.protocol.rounds)
        # (event, view, height if each block has its own rounds) -> node -> its first time
        groups: dict[tuple[str, int, int], dict[str, int]] = defaultdict(dict)
        for record in records:
            # Round 0 follows every block, and replaces no leader.
            if isinstance(record, Reached) and record.view and record.event in _VIEW_EVENTS:
                key = record.event, record.view, record.sequence if has_rounds else 0
                groups[key].setdefault(record.node, record.at_us)
        for (event, view, _), nodes in groups.items():
            name = f"{self._source.view_word} {view}"
            first_us, last_us = min(nodes.values()), max(nodes.values())
            first = sorted(node for node, at_us in nodes.items() if at_us == first_us)
            yield Event(first_us, event, _VIEW_EVENTS[event].format(nodes=names(first), view=name))
            # The others may join hours later, for example once they are up again.
            if event == "view-change-started" and last_us > first_us:
                text = f"by now, {names(sorted(nodes.keys() - first))} had also asked for {name}"
                yield Event(last_us, "view-change-joined", text)

    def _fault_events(self, start_us: int, end_us: int) -> Iterator[Event]:
        """Yields the faults and the periods of impaired service that overlap a span of time."""
        if not (summary := self._source.summary):
            return
        for fault in summary.effective_faults:
            has_ended = fault.until_us is not None and fault.until_us < start_us
            if fault.began and fault.from_us <= end_us and not has_ended:
                yield Event(fault.from_us, "fault", f"a fault began ({fault.label})")
                if fault.until_us is not None and fault.from_us < fault.until_us <= end_us:
                    yield Event(fault.until_us, "fault-ended", f"a fault ended ({fault.label})")
        # The list of outages in ``service.combined`` may date a stop by another simulation, in
        # which a request was always waiting. A request of this run met the stop at its own time.
        for period in summary.service.periods:
            if period.state != "serving" and period.from_us < end_us and period.until_us > start_us:
                state = "no service" if period.state in OUTAGE_STATES else "service"
                text = f"{state} for {seconds(period.length_us)} ({period})"
                yield Event(period.from_us, "outage", text)

    def _proposals(self, height: int, request: RequestRow, records: list[Record]) -> list[Event]:
        """The events at which the block at ``height`` was proposed, one for each view. If the trace
        has none, one event is inferred from the client's record or the block's time."""
        header, protocol = self._source.headers[height], self._source.protocol
        digest = bytes.fromhex(header.batch_digest)
        by_view: dict[int, Event] = {}
        for record in records:
            if isinstance(record, Signed) and record.digest == digest:
                event = Event(record.at_us, "proposed", f"proposed by {record.node}")
                by_view.setdefault(record.view, event)
        if by_view or request.sent_us is None or request.executed_us is None:
            return list(by_view.values())
        if request.pool_us and request.consensus_us:
            at_us = request.executed_us - request.consensus_us
        else:  # the run saw no proposal, as under Raft, but the block has its proposer's time
            at_us = header.time_us
            if self._source.is_collected or not request.sent_us < at_us < request.executed_us:
                return []
        # After a PBFT view change, the new leader may only have repeated an earlier proposal, so
        # it is not named. ``protocol.specified`` is true for PBFT.
        is_proposer_known = not (header.view and protocol and protocol.specified)
        proposer = self._blocks.proposer(header) if is_proposer_known else None
        text = f"proposed by {proposer}" if proposer else "proposed"
        return [Event(at_us, "proposed", text)]

    def _id_clash_notes(self, receipt: ReceiptRow) -> Iterator[str]:
        """Yields a note if this request's id is also the id of a different queued payment. The two
        kinds of id look alike, but are numbered separately."""
        name = id_of(receipt)
        payment = self._entries.outcomes.payment(name)
        if payment and payment.order != receipt.order:
            yield (
                "Requests and queued payments are numbered separately. The payment with the "
                f"reference {name} is the request {id_of(payment)}."
            )

    def _chain_events(self, receipt: ReceiptRow) -> Iterator[Event]:
        """Yields the events on the chain: the earlier transaction, if any, that began this payment
        or trade; this transaction's block; and each later receipt that concerns it."""
        source, outcomes, height = self._source, self._entries.outcomes, receipt.height
        opener = outcomes.opener(receipt)
        if opener.order < receipt.order:
            text = f"{id_of(opener)}: {self._entries.line(opener)}"
            yield Event(source.executed_us(opener.height), "opened", text, id_of(opener))
        at_us = source.executed_us(height)
        first, *later = outcomes.stages(receipt)
        text = f"committed in block {height}"
        is_left_waiting = first.outcome == "waiting" and not (
            later and later[0].receipt.height == height
        )
        if is_left_waiting and receipt.type in QUEUEING:
            text += ", and left in the queue: it could not be paid yet"
        yield Event(at_us, "committed", text, f"block {height}")
        for stage in later:
            then_us = source.executed_us(stage.receipt.height)
            if at_us is not None and then_us is not None:  # a proposer's clock may be behind
                at_us = then_us = max(at_us, then_us)
            yield Event(then_us, stage.outcome, self._stage_text(stage), id_of(stage.receipt))

    def _stage_text(self, stage: Stage) -> str:
        where = f"in block {stage.receipt.height} (see {id_of(stage.receipt)})"
        amount = self._source.subjects.units.text(*stage.amount) if stage.amount else ""
        if stage.outcome not in ("waiting", "unknown"):
            return f"{stage.outcome} for {amount} {where}" if amount else f"{stage.outcome} {where}"
        if amount:
            return f"allotted {amount} {where}"
        return f"{self._entries.line(stage.receipt)} {where}"
