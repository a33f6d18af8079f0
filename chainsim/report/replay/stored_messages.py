"""Turns the sample of messages that a long run stored into the records that a replay would emit."""

from collections.abc import Iterable
from itertools import count

import msgspec

from chainsim.simulation.work_log import SampledMessage
from chainsim.trace.records import MessageMoved
from consensus.declaration import Declaration
from consensus.encoding import encode
from consensus.messages import read


def message_records(
    sample: Iterable[SampledMessage], protocol: Declaration, end_us: int
) -> list[MessageMoved] | None:
    """A record for each sending, and for each arrival up to ``end_us``; None if a message can't be
    decoded whole."""
    records, flights = [], count(1)
    for sampled in sample:
        try:
            message = read(sampled.data, protocol.decoder)
        except msgspec.DecodeError:
            return None
        if encode(message) != sampled.data:
            return None
        name, sender = message.KIND or message.TYPE, sampled.sender
        for receiver, at_us in sampled.arrivals:
            fields = *message.slot(), len(sampled.data), "", next(flights), message
            records.append(MessageMoved(sampled.sent_us, sender, "sent", name, receiver, *fields))
            if at_us <= end_us:
                records.append(MessageMoved(at_us, receiver, "delivered", name, sender, *fields))
    return records
