"""Finds the parties whose requests waited long while the network served everyone else.

That happens while a party is *absent*, for example because its client is down or cut off.
"""

from collections import defaultdict
from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.highlights import Unserved
from scenarios.plan.censoring import ROUTINE

LONG_WAIT_US: Final = 60_000_000


def unserved_parties(requests: Requests) -> tuple[Unserved, ...]:
    """The parties whose own absence added over ``LONG_WAIT_US`` to a planned request's wait, the
    longest wait first. Outages of the whole network are reported separately, and don't count."""
    absent = {
        client: requests.service.lost_alone(absences)
        for client, absences in requests.absences.items()
    }
    waiting = defaultdict[tuple[str, str], list[RequestRow]](list)
    for row in requests.rows:
        if row.client not in absent or not row.plan or row.type in ROUTINE or row.is_credit:
            continue
        if not row.is_idle_payment and requests.during(absent[row.client], row) > LONG_WAIT_US:
            waiting[row.client, row.plan.party].append(row)
    parties = (
        Unserved(
            party=party,
            absent_us=absent[client].within(0, requests.service.length_us),
            longest_wait_us=max(map(requests.wait_us, rows)),
            still_waits=any(row.open for row in rows),
        )
        for (client, party), rows in waiting.items()
    )
    return tuple(sorted(parties, key=lambda line: (-line.longest_wait_us, line.party)))
