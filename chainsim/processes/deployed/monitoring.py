"""The HTTP server with which operators monitor a deployed validator.

``/health`` answers 200 if the validator can take part in consensus and no request is overdue, and
else 503 with the reasons. Its last line names the chainsim release, and the versions of the
ledger's rules that are supported and in force.
``/metrics`` has gauges and counters in the OpenMetrics text format.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from http import HTTPStatus
from typing import Final

import h11
import trio

from chainsim.processes.deployed import routine
from chainsim.processes.deployed.archiving import ArchivingDriver
from chainsim.processes.gate import RELEASE
from chainsim.support import event_loop
from chainsim.support.text.quantities import long_duration
from chainsim.support.text.settings import describe_settings
from consensus.types import NodeId
from nodes.validator import Validator
from scenarios.values.units import MINUTE_US

REQUEST_TIMEOUT_S: Final = 5
"""Deadline for reading a request and sending its response."""
MAX_CONNECTIONS: Final = 16
"""Beyond this limit, the oldest connection is closed."""
MAX_REQUEST_BYTES: Final = 1 << 13
OPENMETRICS: Final = "application/openmetrics-text; version=1.0.0; charset=utf-8"
OVERDUE_TIMEOUTS: Final = 4
"""A request is overdue after this many time-outs. Replacing one failed leader takes about two."""
MAX_WAIT_US: Final = 10 * MINUTE_US
"""A request is also overdue after ten minutes, however long the time-outs are."""
SAMPLE_S: Final = 1.0


class RequestWaits:
    """Measures how long requests wait in a validator's mempool, which keeps no times. It samples
    each client's oldest request, so that handling a request costs nothing more."""

    def __init__(self, node: Validator, now_us: Callable[[], int]) -> None:
        self._node: Final = node
        self._now_us: Final = now_us
        self._since_us: dict[tuple[NodeId, int], int] = {}
        """(client, request number) -> when the request was first seen."""

    async def run(self) -> None:
        while True:
            self.longest_us()
            await trio.sleep(SAMPLE_S)

    def longest_us(self) -> int:
        """Takes a sample, and returns the longest wait so far; 0 if no request waits."""
        now_us, oldest = self._now_us(), self._node.mempool.oldest()
        self._since_us = {key: self._since_us.get(key, now_us) for key in oldest.items()}
        return now_us - min(self._since_us.values(), default=now_us)


class Monitored(ArchivingDriver):
    """The interface that ``/health`` and ``/metrics`` need from a validator's driver."""

    differing: dict[NodeId, list[str]]
    """By peer: the names of the settings that differ from this validator's."""
    counts: Counter[str]
    """The numbers of executed transactions and of protocol events since the start, by name."""
    blocked: int
    """Number of writes that wait for disk space."""
    waits: RequestWaits


def health_problems(service: Monitored) -> list[str]:
    """Lists the reasons why the validator doesn't serve requests; empty if it is healthy."""
    node = service.validator
    committee = node.committee
    reached = sum(id_ == node.id or id_ in service.endpoint.connected for id_ in committee.ids)
    # ``committee`` is the validator set at the node's own height. The gate, which admits
    # connections, may have learned of a newer set from peers.
    newest, own_keys = service.gate.committee, service.role.signers
    # Members refuse connections from a removed node. Up to f of them may lag and not yet know of
    # the removal, so f connections don't show that this node is still accepted.
    is_refused = sum(id_ in service.endpoint.connected for id_ in newest.ids) <= newest.f
    if is_refused and node.id not in service.folder.observers:
        if node.id not in newest:
            return [f"it is not in the validator set of epoch {newest.epoch}, and gets no blocks"]
        if not any(newest.holds(node.id, key.public_key) for key in own_keys):
            return [f"its key is not in force in epoch {newest.epoch}, so it gets no blocks"]
    parameters = committee.settings.over(service.role.spec.parameters)
    timeout_us = max(parameters.request_timeout_us, parameters.view_change_timeout_us)
    waited_us = service.waits.longest_us() if node.id in committee else 0
    # Each possible reason, and whether it applies.
    reasons = {
        f"halted: {node.halted}": bool(node.halted),
        # This applies to a new node that has yet to join, and not to an observer or a removed node.
        "it is not in the validator set": (
            node.id not in committee
            and (node.id in newest or node.id not in service.gate.member_keys)
            and node.id not in service.folder.deployed
        ),
        "the disk is full": bool(service.blocked),
        f"it reaches {reached} of {committee.n} members, and a quorum is {committee.quorum}": (
            reached < committee.quorum
        ),
        "it fetches the state from others": node.full.fetching,
        "it waits for a new leader": not node.replica.active,
        f"a request has waited for {long_duration(waited_us)}": (
            waited_us >= min(OVERDUE_TIMEOUTS * timeout_us, MAX_WAIT_US)
        ),
    }
    return [reason for reason, holds in reasons.items() if holds]


def metrics(service: Monitored) -> str:
    """Renders all metrics as OpenMetrics text. Counters reset at each start."""
    node, traffic, counts = service.validator, service.traffic, service.counts
    view, _, height, stable = node.status()
    events, writes = service.backlog
    # Name -> (help text, value)
    gauges = {
        "healthy": ("Whether /health answers 200", not health_problems(service)),
        "height": ("The last block that was executed", height),
        "stable_height": ("The last stable checkpoint", stable),
        "view": ("The view or round", view),
        "epoch": ("The epoch of the committee in force", node.committee.epoch),
        "rules_version": ("The version of the ledger's rules in force", node.ledger.rules_version),
        "rules_supported": ("The latest version of the rules that it supports", RELEASE.rules),
        "leader": ("Whether this validator leads", node.leader == node.id),
        "peers": ("Validators and clients that are connected", len(service.endpoint.connected)),
        "archive_gaps": ("Ranges of blocks that the archive lacks", len(service.archive.wanted)),
        "peers_differing": (
            "Validators whose settings differ",
            sum(map(bool, service.differing.values())),
        ),
        "waiting_requests": ("Requests that aren't executed yet", node.mempool.waiting),
        "waiting_events": ("Messages that aren't handled yet", events),
        "waiting_writes": ("Writes that aren't durable yet", writes),
        "overdue_steps": (
            "Routine steps that were due before today",
            routine.count_overdue(service.folder, node.ledger),
        ),
    }
    # Name -> (help text, name of the label, count for each value of the label)
    counters: dict[str, tuple[str, str, Mapping[str, int]]] = {
        "transactions": ("Transactions executed", "", {"": counts["transactions"]}),
        "view_changes": ("Views or rounds left", "", {"": counts["view-change-started"]}),
        "misbehaviour": ("Proofs against other validators", "", {"": counts["misbehaviour"]}),
        "messages_sent": ("Messages sent, per receiver", "type", traffic.sent),
        "messages_received": ("Messages received", "type", traffic.delivered),
        "messages_dropped": ("Messages dropped here", "cause", traffic.causes),
        "connections_refused": ("Connections closed from here", "cause", service.endpoint.refused),
    }
    lines = [*_family("release", "gauge", "Always 1; the label names the release that it runs")]
    lines.append(f'chainsim_release{{version="{RELEASE.name}"}} 1')
    for name, (meaning, value) in gauges.items():
        lines += [*_family(name, "gauge", meaning), f"chainsim_{name} {value:d}"]
    for name, (meaning, label, values) in counters.items():
        lines += _family(name, "counter", meaning)
        for key, value in sorted(values.items()):
            labels = f'{{{label}="{key}"}}' if label else ""
            lines.append(f"chainsim_{name}_total{labels} {value}")
    return "\n".join([*lines, "# EOF\n"])


def _family(name: str, type_: str, meaning: str) -> Iterator[str]:
    """Yields the two header lines that OpenMetrics requires for each metric."""
    yield f"# TYPE chainsim_{name} {type_}"
    yield f"# HELP chainsim_{name} {meaning}."


class Monitor:
    """HTTP server for ``/health`` and ``/metrics``, with one request per connection."""

    def __init__(self, service: Monitored) -> None:
        self._service: Final = service
        self._open: Final[list[trio.CancelScope]] = []

    async def answer(self, stream: trio.abc.Stream) -> None:
        """Serves one request. Invalid input only closes this connection."""
        http = h11.Connection(h11.SERVER, MAX_REQUEST_BYTES)
        with (
            event_loop.limited(REQUEST_TIMEOUT_S, self._open, MAX_CONNECTIONS),
            suppress(h11.ProtocolError, trio.BrokenResourceError),
        ):
            while (request := http.next_event()) is h11.NEED_DATA:
                http.receive_data(bytes(await stream.receive_some(MAX_REQUEST_BYTES)))
            if isinstance(request, h11.Request):
                status, type_, text = self._page(request.target.partition(b"?")[0])
                body = text.encode()
                headers = [("Content-Type", type_), ("Content-Length", str(len(body)))]
                headers.append(("Connection", "close"))
                head = h11.Response(status_code=status, headers=headers, reason=status.phrase)
                payload = b"" if request.method == b"HEAD" else body
                await stream.send_all(http.send(head) + payload)

    def _page(self, path: bytes) -> tuple[HTTPStatus, str, str]:
        """Returns the (status, content type, text) of the response for a URL's path."""
        plain, node = "text/plain; charset=utf-8", self._service.validator
        if path == b"/metrics":
            return HTTPStatus.OK, OPENMETRICS, metrics(self._service)
        if path != b"/health":
            return HTTPStatus.NOT_FOUND, plain, "There are /health and /metrics.\n"
        where = f"{node.id} at height {node.ledger.height}, block {node.chain.tip_hash[:8].hex()}"
        reached = {node.id, *self._service.endpoint.connected}
        missing = ", ".join(id_ for id_ in node.committee.ids if id_ not in reached)
        warnings = [f"it doesn't reach {missing}"] if missing else []
        release = (
            f"release {RELEASE.name} supports rules up to version {RELEASE.rules}; "
            f"version {node.ledger.rules_version} is in force\n"
        )
        observers = "".join(
            f"observer {id_} {'is current' if lag.is_current else 'lags'} at height {lag.height}\n"
            for id_, lag in sorted((self._service.gate.own_followers() or {}).items())
        )
        changed = describe_settings(node.committee.settings)
        settings = f"in epoch {node.committee.epoch}, {changed}\n" if changed else ""
        details = observers + settings + release
        if problems := health_problems(self._service):
            reasons = "; ".join((*problems, *warnings))
            return (HTTPStatus.SERVICE_UNAVAILABLE, plain, f"not ok: {where}: {reasons}\n{details}")
        return (
            HTTPStatus.OK,
            plain,
            "\nwarning: ".join((f"ok: {where}", *warnings)) + f"\n{details}",
        )
