"""Follows the validator set, and connects to the validators that joined after the deployment.

Such a validator announces its address in every handshake, and peers pass that on (``gate``). It
dials all nodes of ``peers.toml`` itself, so only parties and other later validators dial it.

The announcement is signed, and the other members store it in ``members.toml`` when they next
connect.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Final

import msgspec
import trio

from chainsim.processes import log
from chainsim.processes.deployed.folder import MEMBERS, Folder, Members, Unusable, address
from chainsim.processes.driver import Driver
from chainsim.processes.endpoint import AlreadyConnected
from chainsim.processes.files import replace_file
from consensus.types import Committee, NodeId
from scenarios.tables.table import Name

YIELD_S: Final = 1.0
"""Delay of one of two validators that dial each other, so that their calls don't cross."""


def members_toml(members: Members) -> bytes:
    """The text of ``members.toml``."""
    lines = [
        "# The newest validator set that this folder has seen. chainsim keeps it up to date.",
        f"epoch = {members.epoch}",
        f"validators = {json.dumps(members.validators)}",
        "\n# The validators that joined after the deployment. Each states its own address.",
        "[addresses]",
        *(f"{id_} = {json.dumps(place)}" for id_, place in members.addresses.items()),
    ]
    return ("\n".join(lines) + "\n").encode()


class MemberTracker:
    """Saves the validator set and addresses that a node learns, and connects to new members."""

    def __init__(self, folder: Folder, driver: Driver, nursery: trio.Nursery) -> None:
        self._folder: Final = folder
        self._driver: Final = driver
        self._nursery: Final = nursery
        self._addresses: Final[dict[NodeId, str]] = {}
        own = folder.members.addresses.get(driver.id)
        if own is not None:
            driver.gate.announce(own, driver.role.signers)
        driver.gate.on_change = self._update
        self._dial(folder.members.addresses)

    def _update(self, committee: Committee) -> None:
        folder, gate = self._folder, self._driver.gate
        announced = {}
        for id_, each in gate.announced.items():
            with suppress(Unusable, msgspec.ValidationError):
                if id_ != folder.id and id_ not in folder.deployed:
                    announced[msgspec.convert(id_, Name)] = str(address(each.address, id_))
        self._dial(announced)
        try:
            stored = folder.read_members()  # a node and a client may share the folder
            epoch, ids = max((stored.epoch, stored.validators), (committee.epoch, committee.ids))
            members = Members(epoch, ids, stored.addresses | announced)
            if members != stored:
                private = folder.path / f".{MEMBERS}-{os.getpid()}"
                replace_file(private, members_toml(members), sync_folder=False)
                private.rename(folder.path / MEMBERS)
        except (OSError, Unusable) as error:
            log.warning("members-not-saved", reason=str(error))

    def _dial(self, addresses: Mapping[NodeId, str]) -> None:
        driver = self._driver
        for peer, place in addresses.items():
            dials = peer != driver.id and driver.id not in self._folder.deployed
            if dials and peer not in self._addresses:
                self._nursery.start_soon(driver.endpoint.call, peer, partial(self._connect, peer))
            self._addresses[peer] = place

    async def _connect(self, peer: NodeId) -> trio.abc.Stream:
        driver = self._driver
        if driver.id in self._folder.members.addresses and driver.id > peer:
            await trio.sleep(YIELD_S)
        if peer in driver.endpoint.connected:
            raise AlreadyConnected
        try:
            place = address(self._addresses[peer], MEMBERS)
        except Unusable as error:
            raise ValueError(error) from None
        return await trio.open_tcp_stream(*place)
