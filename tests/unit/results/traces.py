"""Measures synthetic traces, whose client is called ``a``."""

from chainsim.results.figures.measures import Measures
from chainsim.results.history.request_log import RequestLog
from chainsim.results.history.run_history import History
from chainsim.results.tables.requests.table import read_requests
from chainsim.results.tables.run_tables import Tables
from chainsim.results.values.service.periods import Period, Service, overlay
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Final, NodeChanged, Offered, Submitted
from consensus.declaring.lookup import declaration_of
from consensus.types import Committee, Member

UP = NodeChanged(0, "a", "up")


def measured(*records, end_us=None, outages=(), later=(), window=64, protocol="pbft"):
    """The measures at ``end_us``, by default the last record's time. The network serves except in
    the (from, until) ``outages``. The ``later`` records follow while the run settles."""
    members = Committee(0, (Member(id_, b"") for id_ in ("v0", "v1", "v2", "v3")))
    log, recorder = RequestLog(History(members, declaration_of(protocol))), Recorder()
    log.history.listen(recorder)
    log.listen(recorder)
    for record in records:
        recorder.take(record)
    end_us = max((record.at_us for record in records), default=0) if end_us is None else end_us
    down = [Period("no-quorum", *span) for span in outages]
    service = Service(tuple(overlay([Period("serving", 0, end_us + 1)], down)))
    requests = read_requests(log, end_us, service, window=window)
    for record in later:
        recorder.take(record)
    return Measures(Tables(requests=requests))


def wanted(*moments_us):
    return [Offered(at_us, "a", ticket) for ticket, at_us in enumerate(moments_us, 1)]


def sent(at_us, number):
    return Submitted(at_us, "a", number, b"%d" % number)


def final(at_us, number):
    return Final(at_us, "a", number, "OK", 1, b"")
