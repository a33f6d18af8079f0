"""``chainsim deploy --apply`` and ``--replace``: an institution's own steps in a recovery.

After a network has lost its quorum, a *successor* network continues from its last proven state.
``apply`` moves an institution's *folder* of keys and data to that successor. ``new_member`` first
makes a new folder for an institution that has lost its own.

The keys stay where they are, and the old chain's files go into a subfolder. ``genesis.json`` is
replaced last: until then the folder can't run, and an interrupted move can be repeated.
"""

from pathlib import Path
from typing import Final

import msgspec

from chainsim.processes.deployed.deploy import Site, settings_toml
from chainsim.processes.deployed.extract import files_without_balances
from chainsim.processes.deployed.folder import (
    DATA,
    MEMBERS,
    NODE_KEY,
    PARTY_KEY,
    PEERS,
    SETTINGS,
    TRACE,
    Address,
    Folder,
    Unusable,
    address,
    is_folder,
    later_release_hint,
    require_empty,
)
from chainsim.processes.deployed.keys import generate
from chainsim.processes.files import Files, replace_file, sync_path
from chainsim.processes.recovery.definition import (
    MEMBER,
    SUCCESSOR,
    Definition,
    Member,
    PartyCopy,
    copy_name,
    read,
    read_disk_image,
    retire_chain,
    stopped,
)
from chainsim.processes.recovery.requests import settle
from chainsim.processes.recovery.salvage import Salvage
from chainsim.results.storage.run_folder import GENESIS, SCENARIO
from consensus.declaring.lookup import declaration_of
from nodes.durable import formats
from nodes.state_tree import StateTree
from scenarios.tables.table import Name
from scenarios.user_code.users_code import withheld_code

_CHAIN_FILES: Final = (DATA, TRACE, MEMBERS, "archive", "export", ".*.lock")
"""Glob patterns of the files in a folder that belong to one chain."""


def new_member(name: str, out: Path, place: str) -> Member:
    """Creates ``out/name`` with new keys and a file of the public keys. ``place`` is the
    validator's new address, if any. Raises ``Unusable``."""
    try:
        msgspec.convert(name, Name)
    except msgspec.ValidationError:
        raise Unusable(f'--replace: expected a name like "pvara", got "{name}"') from None
    path = out / name
    require_empty(path)
    path.mkdir(mode=0o700, parents=True, exist_ok=True)
    member = Member(name, generate(path / PARTY_KEY), generate(path / NODE_KEY), place)
    replace_file(path / MEMBER, msgspec.json.format(msgspec.json.encode(member)))
    sync_path(out)
    return member


def apply(definition: Definition, path: Path) -> list[str]:
    """Moves the folder at ``path`` to the successor network that ``definition`` describes. Returns
    messages for the operator, such as the outcome of each unfinished request. Raises ``Unusable``
    and ``OSError``."""
    genesis, prior = definition.genesis, definition.genesis.predecessor
    replies = StateTree().update(definition.replies)
    if not prior or genesis.hash.hex() != definition.chain or replies.root != prior.reply_root:
        raise Unusable("the successor network's definition was changed: copy it again")
    if refusal := withheld_code(definition.load_scenario()):
        raise Unusable(f"the successor network's definition {refusal}")
    if not is_folder(path) and (path / MEMBER).is_file():  # made by ``new_member``: only keys
        member = read(path / MEMBER, Member)
        _check_keys(definition, member.id, [member.party_key], [member.node_key])
        install(definition, path, member.id)
        warning = (
            f"The references of {member.id} were lost with its folder, because this network began "
            "under version 1 of the rules. Don't repeat an earlier call: it would pay again."
        )
        # A *reference* is an idempotency key. Under version 1 of the ledger's rules, only the lost
        # folder stored them. Later versions (``envelope_fields``) keep them on the ledger.
        return [] if genesis.rules.envelope_fields else [warning]
    folder = Folder(path)
    if folder.spec.genesis.hash == genesis.hash:
        return [f"{path} already belongs to the successor network."]
    if folder.spec.genesis.hash != prior.chain:
        problem = f"{path} belongs neither to the successor network nor to its predecessor"
        raise Unusable(problem + later_release_hint(folder))
    has_node = (path / NODE_KEY).exists()
    _check_keys(
        definition,
        folder.id,
        [signer.public_key for signer in folder.signers(PARTY_KEY)],
        [signer.public_key for signer in folder.signers(NODE_KEY)] if has_node else [],
    )
    with stopped(folder):
        retired = folder.retirement.with_suffix("")  # the subfolder for the old chain's files
        if folder.has_whole_genesis and not retired.exists():
            _check_blocks(definition, folder)
        retire_chain(folder, definition)
        answers = settle(folder, definition)
        retired.mkdir(exist_ok=True)
        for name in (SETTINGS, PEERS, SCENARIO, GENESIS, folder.retirement.name):
            if not (retired / name).exists():
                replace_file(retired / name, (path / name).read_bytes())
        for old in [match for pattern in _CHAIN_FILES for match in path.glob(pattern)]:
            if not (retired / old.name).exists():
                old.rename(retired / old.name)
        sync_path(retired)
        install(definition, path, folder.id)
    return answers


def _check_keys(definition: Definition, id_: str, party: list[bytes], node: list[bytes]) -> None:
    """Raises ``Unusable`` unless the successor has registered keys for ``id_`` that this folder
    holds. ``party`` and ``node`` are the public keys of the institution and of its validator."""
    if isinstance(definition, PartyCopy) and definition.party != id_:
        wanted = SUCCESSOR if id_ in definition.peers else copy_name(id_)
        raise Unusable(f"this is the copy for {definition.party}, but {id_} needs {wanted}")
    registered = {entry.id: entry.public_key for entry in definition.genesis.parties}
    peer = definition.peers.get(id_)
    if registered.get(id_) not in party or (peer is not None and peer.key not in node):
        raise Unusable(
            f"the successor network doesn't know this folder's keys for {id_}. Before it is "
            f"applied, repeat --recover with the right folder or {MEMBER}"
        )


def _check_blocks(definition: Definition, folder: Folder) -> None:
    """Rejects a successor definition that contradicts or omits blocks stored in ``folder``."""
    last = definition.genesis.predecessor
    assert last
    # Find the highest block that this folder alone can prove.
    proven = Salvage(folder.spec, {folder.id: read_disk_image(folder)})
    if isinstance(definition, PartyCopy):  # It lacks the state.
        differs = proven.predecessor.block != last.block
    else:
        differs = proven.predecessor != last
    if proven.chain.height > last.height or (proven.chain.height == last.height and differs):
        raise Unusable(
            f"{folder.path} proves block {proven.chain.height}, which the successor network lacks. "
            "Don't start it: repeat --recover with this folder among the survivors"
        )


def install(definition: Definition, path: Path, id_: str, metrics: Address | None = None) -> None:
    """Writes the successor network's files into the folder ``path``, keeping its keys."""
    peers = (
        f'[[peers]]\nid = "{name}"\nkey = "{peer.key.hex()}"\naddress = "{peer.address}"\n'
        for name, peer in definition.peers.items()
    )
    scenario = definition.load_scenario()
    replace_file(path / PEERS, "\n".join(peers).encode())
    peer = definition.peers.get(id_)
    if peer is None:
        files = files_without_balances(scenario, definition.genesis)
    else:
        genesis = msgspec.json.format(msgspec.json.encode(definition.genesis))
        files = {SCENARIO: definition.scenario.encode(), GENESIS: genesis}
    replace_file(path / SCENARIO, files[SCENARIO])
    if peer is not None:  # an empty vote log is safe: the keys have signed nothing for this chain
        Files(path / DATA / id_, id_, formats(declaration_of(scenario.consensus.protocol))).format()
        sync_path(path / DATA)
    replace_file(path / GENESIS, files[GENESIS])
    if not is_folder(path):
        site = None if peer is None else Site(address(peer.address, id_), metrics)
        replace_file(path / SETTINGS, settings_toml(id_, definition.began, site).encode())
