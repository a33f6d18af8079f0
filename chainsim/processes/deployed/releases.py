"""Keeps a network whose nodes run different releases of chainsim from splitting.

The ledger's rules have a version, which a RULES_UPGRADE transaction raises. A node whose release
doesn't know that version can't follow the chain any further. So before a client sends an upgrade,
it checks the release that each node states in its handshake.

A validator that missed an upgrade repairs its blocks when it boots with a newer release. The last
two functions support that repair.
"""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from typing import Final

import trio

from chainsim.processes import log
from chainsim.processes.deployed.driver import DeployedDriver
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.queries import until
from chainsim.processes.frames import InvalidFrame
from chainsim.processes.gate import Release
from chainsim.processes.journal import Access, Reader
from chainsim.trace.records import Reached
from consensus.types import NodeId
from nodes.ledger.transactions import RulesUpgrade, decode
from nodes.ledger.versions import RULES_V1, RULES_V3
from nodes.repair import Repair

ASK_S: Final = 5.0
"""Time to wait for the handshakes of all validators before an upgrade."""


async def upgrade_obstacles(
    client: DeployedDriver,
    operations: Iterable[bytes],
    notes: Mapping[NodeId, bytes],
    without: Collection[NodeId],
    timeout_us: int,
) -> list[str]:
    """Lists the reasons not to send the upgrades among ``operations``; empty if they are safe.

    ``notes`` is the extra data in each node's handshake. ``without`` comes from ``--without``: the
    user accepts that these validators are down, or that these observers are left behind.
    """
    bodies = (tx.body for tx in map(decode, operations) if tx is not None)
    version = max((body.version for body in bodies if isinstance(body, RulesUpgrade)), default=0)
    if not version:
        return []
    gate, connected = client.gate, client.endpoint.connected
    with trio.move_on_after(min(ASK_S, timeout_us / 2e6)):  # at most half of the time-out
        await until(lambda: {*gate.committee.ids, *client.folder.observers} <= {*connected})
    committee, obstacles = gate.committee, []
    observers = (id_ for id_ in client.folder.observers if id_ in connected and id_ not in without)
    for id_ in dict.fromkeys((*committee.ids, *observers)):
        if id_ in connected:
            release = gate.releases.get(id_) or _infer_release(notes.get(id_, b""))
            if release.rules < version:
                obstacles.append(
                    f"{id_} runs release {release.name}, and doesn't report version {version} of "
                    f"the rules. Restart its node with a release that supports version {version}"
                    + ("" if id_ in committee else f", or leave it behind with --without {id_}")
                )
        elif id_ not in without:
            obstacles.append(
                f"{id_} can't be asked which rules it supports. If its node is down, and will be "
                f"started only with a release that supports version {version}, add --without {id_}"
            )
    reached = sum(id_ in connected for id_ in committee.ids)
    if reached < committee.quorum:
        obstacles.append(
            f"A quorum of {committee.quorum} validators must answer, but {reached} did"
        )
    return obstacles


def _infer_release(notes: bytes) -> Release:
    """Infers the release of a node that is too old to state it in its handshake. Among those old
    releases, only 0.4.0 adds ``notes`` to the handshake."""
    return Release("0.4.0", RULES_V3) if notes else Release("0.3.0 or earlier", RULES_V1)


def is_muted_by_earlier_release(folder: Folder) -> bool:
    """Whether the validator was running release 0.4.0 or earlier when it last halted (stopped
    voting). If so, it may vote again once its blocks are repaired."""
    for path in reversed(folder.journals(folder.id)):
        release = ""
        with suppress(InvalidFrame):
            for entry in Reader(path, folder.spec.declared).more():
                if isinstance(entry, Access):
                    release = entry.release
                elif isinstance(entry, Reached) and entry.event == "halted":
                    return not release  # those releases didn't write their name into the trace
    return False


def log_repair(repair: Repair) -> None:
    """Logs the blocks and results that the validator corrected at boot after a missed upgrade."""
    reason = "an earlier release executed blocks without an upgrade of the rules"
    if repair.heights:
        log.warning(
            "blocks-repaired", first=repair.heights[0], last=repair.heights[-1], reason=reason
        )
    for old, new in repair.changed:
        request = {"party": new.client, "request": new.number, "height": new.height}
        log.warning("result-corrected", **request, was=old.code, code=new.code)
    if repair.votes_again:
        log.warning("voting-resumed", reason=reason)
