"""Keeps a network whose nodes run different releases from splitting at an upgrade of the rules.

Each node states its release in the handshake (``gate``), so asking it needs no message that an
earlier release would refuse.
"""

from __future__ import annotations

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
    """The reasons not to send the upgrades among ``operations``; empty if they are safe.

    ``notes`` are the nodes' handshake notes. ``without`` names the validators that may be down, and
    the observers that may lack the rules.
    """
    bodies = (it.body for it in map(decode, operations) if it is not None)
    version = max((it.version for it in bodies if isinstance(it, RulesUpgrade)), default=0)
    if not version:
        return []
    gate, connected = client.gate, client.endpoint.connected
    with trio.move_on_after(min(ASK_S, timeout_us / 2e6)):
        await until(lambda: {*gate.committee.ids, *client.folder.observers} <= {*connected})
    committee, found = gate.committee, []
    observers = (id_ for id_ in client.folder.observers if id_ in connected and id_ not in without)
    for id_ in dict.fromkeys((*committee.ids, *observers)):
        if id_ in connected:
            release = gate.releases.get(id_) or _unstated(notes.get(id_, b""))
            if release.rules < version:
                found.append(
                    f"{id_} runs release {release.name}, and doesn't report version {version} of "
                    f"the rules. Restart its node with a release that supports version {version}"
                    + ("" if id_ in committee else f", or leave it behind with --without {id_}")
                )
        elif id_ not in without:
            found.append(
                f"{id_} can't be asked which rules it supports. If its node is down, and will be "
                f"started only with a release that supports version {version}, add --without {id_}"
            )
    reached = sum(id_ in connected for id_ in committee.ids)
    if reached < committee.quorum:
        found.append(f"A quorum of {committee.quorum} validators must answer, but {reached} did")
    return found


def _unstated(notes: bytes) -> Release:
    """The release of a node that states none. Only 0.4.0 sends notes to a party."""
    return Release("0.4.0", RULES_V3) if notes else Release("0.3.0 or earlier", RULES_V1)


def is_muted_by_earlier_release(folder: Folder) -> bool:
    """Whether the validator's trace shows that it last stopped voting under 0.4.0 or earlier."""
    for path in reversed(folder.journals(folder.id)):
        release = ""
        with suppress(InvalidFrame):
            for entry in Reader(path, folder.spec.declared).more():
                if isinstance(entry, Access):
                    release = entry.release
                elif isinstance(entry, Reached) and entry.event == "halted":
                    return not release
    return False


def log_repair(repair: Repair) -> None:
    """Tells the operator what the boot has corrected."""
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
