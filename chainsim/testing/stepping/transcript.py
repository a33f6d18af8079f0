"""Formats the trace of a simulation as text, one line per record, for tests to print or compare.

The style follows etcd-io/raft's interaction tests. A line has the time in microseconds, the node
and the event, such as ``delivered prepare(0,1) from v2``, where (0,1) is (view, sequence).
"""

from collections.abc import Iterable

from chainsim.support.text.amounts import Units
from chainsim.support.text.quantities import seconds
from chainsim.trace.records import (
    Accused,
    Executed,
    FaultChanged,
    Final,
    Installed,
    MessageMoved,
    Moved,
    NodeChanged,
    Persisted,
    Proven,
    Reached,
    Record,
    Routed,
    Signed,
    Submitted,
    TimerExpired,
)


def transcript(records: Iterable[Record]) -> str:
    """Format trace records as text, a line per event, omitting periodic STATUS messages."""
    return "".join(
        f"{record.at_us:>9} {record.node or 'world':<9} {describe_record(record)}\n"
        for record in records
        if is_in_transcript(record)
    )


def is_in_transcript(record: Record) -> bool:
    """Whether a transcript has a line for a record."""
    match record:
        case Signed():
            return False  # the signed message is shown when it is delivered
        case MessageMoved(what=what, type=kind):
            return what != "sent" and kind != "status"
        case TimerExpired(key=key):
            return key != "status"
        case _:
            return True


def describe_record(record: Record) -> str:
    """Describe a trace record, without its time and node."""
    match record:
        case MessageMoved(what=what, type=kind, peer=peer, view=view, sequence=sequence):
            cause = f": {record.cause}" if record.cause else ""
            direction = "from" if what == "delivered" else "to"
            return f"{what} {kind}({view},{sequence}) {direction} {peer}{cause}"
        case Reached(event=event, view=view, sequence=sequence, cause=cause):
            return f"{event} ({view},{sequence}){': ' + cause if cause else ''}"
        case Executed(sequence=sequence, transactions=count, replayed=replayed):
            return f"executed block {sequence}, {count} tx{' from disk' if replayed else ''}"
        case Installed(sequence=sequence, replayed=replayed):
            return f"took over the state at {sequence}{' from disk' if replayed else ''}"
        case Final(number=number, code=code, latency_us=latency_us):
            return f"request {number} is final: {code} after {seconds(latency_us)}"
        # ``Proven``: a light observer, which holds no ledger, has verified a proof.
        case Proven(what="blocks", sequence=sequence, amounts=(count, skipped)):
            missing = f", {skipped} skipped" if skipped else ""
            return f"believes block {sequence}, {count} headers{missing}"
        case Proven(what="receipt", sequence=sequence, account=account):
            return f"believes a receipt of {account} in block {sequence}"
        case Proven(sequence=sequence, account=account, asset=asset, amounts=amounts):
            held = Units().text(sum(amounts), asset)
            return f"believes that {account} has {held} after block {sequence}"
        case Submitted(number=number):
            return f"request {number} signed"
        case TimerExpired(key=key):
            return f"timer {key}"
        case Persisted(records=count):
            return f"fsync: {count} more records durable"
        case FaultChanged(kind=kind, active=active, nodes=nodes):
            return f"fault {kind} {'begins' if active else 'ends'}: {', '.join(nodes)}"
        case NodeChanged(state=state):
            return state
        case Moved(city=city):
            return f"moves to {city}"
        case Routed(via=via):
            return f"sends through {via}"
        case Accused(culprit=culprit, kind=kind):
            return f"accuses {culprit} of {kind}"
        case _:
            return type(record).__name__.lower()
