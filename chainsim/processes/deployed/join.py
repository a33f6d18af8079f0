"""``chainsim deploy --join``: prepares a new institution to join a network that already runs.

It copies the network's public files into a new *folder*, the directory from which the institution
runs its client and node, and generates keys there. The members still have to admit those keys.
"""

import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

from chainsim.processes.deployed import folder
from chainsim.processes.deployed.deploy import Site, peer_toml, settings_toml
from chainsim.processes.deployed.extract import files_without_balances
from chainsim.processes.deployed.folder import Address, Folder, Unusable, address
from chainsim.processes.deployed.keys import generate
from chainsim.processes.deployed.members import members_toml
from chainsim.processes.endpoint import LOOPBACK
from chainsim.processes.files import Files, replace_file, sync_path, sync_tree
from chainsim.results.storage.run_folder import GENESIS, SCENARIO
from nodes.durable import formats
from scenarios.tables.table import Name

PUBLIC_FILES = (folder.SETTINGS, folder.PEERS, GENESIS, SCENARIO)


class Newcomer(NamedTuple):
    """A new folder and its public keys; ``site`` and ``node_key`` are None without a validator."""

    path: Path
    party_key: bytes
    site: Site | None
    """The addresses on which the new validator listens for peers and serves metrics."""
    node_key: bytes | None


def join(public: Path, name: str, out: Path, hosts: Sequence[str], port: int) -> Newcomer:
    """Writes the folder ``out/name`` with new keys, all or nothing. With a host, the institution
    gets a validator. Raises ``Unusable`` and ``OSError``."""
    if missing := [file for file in PUBLIC_FILES if not (public / file).is_file()]:
        raise Unusable(f"{public} lacks {', '.join(missing)}: ask any member for a copy")
    network, path = Folder(public), out / name
    try:
        msgspec.convert(name, Name)
    except msgspec.ValidationError:
        raise Unusable(f'--join: expected a name like "bank-e", got "{name}"') from None
    if name in (*network.spec.directory, *(party.id for party in network.spec.genesis.parties)):
        raise Unusable(f"--join: the network has a member named {name}; choose another name")
    if path.exists():
        raise Unusable(f"{path} exists, and keys are never overwritten: name another --out")
    site = _site(network, hosts, port)
    files = {file: (public / file).read_bytes() for file in (folder.PEERS, SCENARIO, GENESIS)}
    if site is not None:
        folder.require_whole_genesis(network)
    elif network.has_whole_genesis:
        files |= files_without_balances(network.deployed_scenario, network.spec.genesis)
    members, node_key = network.members, None
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".unfinished-", dir=out) as unfinished:
        new = Path(unfinished, name)
        new.mkdir(mode=0o700)
        for file, content in files.items():
            replace_file(new / file, content)
        party_key = generate(new / folder.PARTY_KEY)
        if site is not None:
            node_key = generate(new / folder.NODE_KEY)
            # The validators add this entry to their peers.toml, so that the node gets blocks.
            entry = f"\n{peer_toml(name, node_key)}observer = true\n"
            replace_file(new / folder.OBSERVER, entry.encode())
            Files(new / folder.DATA / name, name, formats(network.spec.declared)).format()
            addresses = members.addresses | {name: str(site.peers)}
            members = msgspec.structs.replace(members, addresses=addresses)
        replace_file(new / folder.MEMBERS, members_toml(members))
        settings = settings_toml(name, network.settings.began, site)
        replace_file(new / folder.SETTINGS, settings.encode())
        sync_tree(new)
        new.rename(path)
    sync_path(out)
    return Newcomer(path, party_key, site, node_key)


def _site(network: Folder, hosts: Sequence[str], port: int) -> Site | None:
    """Returns the new validator's addresses, with metrics on the next port; None without a host."""
    if not hosts:
        return None
    if len(hosts) > 1:
        raise Unusable("--hosts: with --join, name only the new validator's machine")
    peers = address(hosts[0], "--hosts", port)
    for id_, place in (network.addresses | network.members.addresses).items():
        if str(place) == str(peers):
            raise Unusable(f"--hosts: {id_} listens on {peers}; give another port")
    if peers.port + 1 == 1 << 16:
        raise Unusable("--hosts: no port is left above this one for metrics; choose a lower one")
    return Site(peers, Address(LOOPBACK, peers.port + 1))
