"""Follows the validator set, and connects to the validators that joined after the deployment.

The original nodes are listed in ``peers.toml``. A later validator is not, so it announces its
signed address in every handshake, and its peers pass that on (see ``processes.gate``). Each node
and client stores these addresses, with the newest validator set and settings, in ``members.toml``.

A later validator dials all original nodes itself, so only clients and other later validators dial
it.
"""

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
"""If two later validators dial each other, the one with the greater id first waits this long, so
that they don't open two connections at once."""


def members_toml(members: Members) -> bytes:
    """Returns the content of ``members.toml`` for ``members``."""
    lines = [
        "# The newest validator set that this folder has seen. chainsim keeps it up to date.",
        f"epoch = {members.epoch}",
        f"validators = {json.dumps(members.validators)}",
        "\n# The validators that joined after the deployment. Each states its own address.",
        "[addresses]",
        *(f"{id_} = {json.dumps(place)}" for id_, place in members.addresses.items()),
    ]
    if settings := members.settings.stated:
        lines += ["\n# The consensus settings that the chain has changed.", "[settings]"]
        lines += (f"{name} = {json.dumps(value)}" for name, value in settings.items())
    return ("\n".join(lines) + "\n").encode()


class MemberTracker:
    """Saves the validator set and addresses that a node learns, and connects to new members."""

    def __init__(self, folder: Folder, driver: Driver, nursery: trio.Nursery) -> None:
        self._folder: Final = folder
        self._driver: Final = driver
        self._nursery: Final = nursery
        self._addresses: Final[dict[NodeId, str]] = {}
        own_address = folder.members.addresses.get(driver.id)
        if own_address is not None:
            driver.gate.announce(own_address, driver.role.signers)
        driver.gate.on_change = self._update
        self._dial(folder.members.addresses)

    def _update(self, committee: Committee) -> None:
        """Dials the newly announced validators, and saves their addresses and the validator set."""
        folder, gate = self._folder, self._driver.gate
        announced = {}
        for id_, announcement in gate.announced.items():
            with suppress(Unusable, msgspec.ValidationError):
                if id_ != folder.id and id_ not in folder.deployed:
                    announced[msgspec.convert(id_, Name)] = str(address(announcement.address, id_))
        self._dial(announced)
        try:
            stored = folder.read_members()  # a node and a client may share the folder
            learnt = Members(committee.epoch, committee.ids, settings=committee.settings)
            newest = stored if stored.epoch > learnt.epoch else learnt
            members = msgspec.structs.replace(newest, addresses=stored.addresses | announced)
            if members != stored:
                temporary = folder.path / f".{MEMBERS}-{os.getpid()}"
                replace_file(temporary, members_toml(members), sync_folder=False)
                temporary.rename(folder.path / MEMBERS)
        except (OSError, Unusable) as error:
            log.warning("members-not-saved", reason=str(error))

    def _dial(self, addresses: Mapping[NodeId, str]) -> None:
        """Notes the addresses, and dials each new peer, unless this is an original node."""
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
