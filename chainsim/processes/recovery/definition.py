"""``chainsim deploy --recover``: defines a new network after the old one has lost its quorum.

The *successor* network starts from the latest state that the surviving validators' disks prove (the
*salvage*). Its definition is the file ``successor.json``, which each institution then applies to
its *folder* of keys and data. That file has the whole ledger, so a party without a node gets a
*copy* that has no balances. An institution that lost its folder supplies new public keys in a
``member.json``. The old chain is marked as *retired*, so that no survivor restarts it.
"""

import datetime
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Annotated, Any, Final, Literal
from urllib.parse import quote

import msgspec
from msgspec.structs import asdict, replace

from chainsim.processes.deployed.extract import Extract, extract_of, files_without_balances
from chainsim.processes.deployed.folder import DATA, Folder, Unusable, address, require_same_network
from chainsim.processes.files import Files, lock_exclusively, replace_file
from chainsim.processes.recovery.salvage import Doubt, Salvage
from chainsim.results.storage.run_folder import SCENARIO
from chainsim.support.stopping import signals_postponed
from chainsim.support.text.json_input import decode_json
from chainsim.support.text.settings import describe_settings
from consensus.types import NodeId
from nodes.ledger.genesis import Genesis, Seat, weak_key_problems
from nodes.ledger.governance.validators import FEWEST
from nodes.ledger.store.kinds import NUMBERS, PARTY
from nodes.ledger.succession import first_state, successor_of
from nodes.state_tree import StateTree
from scenarios import loader
from scenarios.derived_facts import ledger_nodes
from scenarios.plan.retuning import with_changes
from scenarios.schema import Observer, Scenario, Validator
from scenarios.tables.table import Name

SUCCESSOR: Final = "successor.json"
MEMBER: Final = "member.json"
GUIDE: Final = "docs/guides/recovery.md"

PublicKey = Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]


class Member(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The public keys of an institution that starts with a new folder."""

    id: Name
    party_key: PublicKey
    node_key: PublicKey
    address: str = ""
    """The validator's new address; empty if there is no validator, or its address stays."""


class Peer(msgspec.Struct, frozen=True):
    """A validator or observer of the successor network."""

    key: bytes
    address: str


class Definition(msgspec.Struct, frozen=True, kw_only=True):
    """The definition of a successor network, with the whole ledger."""

    format: Literal[1] = 1
    chain: str
    """The successor's chain id, in hexadecimal."""
    checkpoint: int
    """The height of the old chain's checkpoint from which the state was rebuilt."""
    in_doubt: tuple[Doubt, ...]
    """The later blocks that may have been committed, but could not be recovered."""
    notes: tuple[str, ...]
    began: datetime.datetime
    """The moment from which block times count."""
    peers: dict[NodeId, Peer]
    scenario: str
    """The text of the successor's ``scenario.toml``."""
    genesis: Genesis
    replies: tuple[tuple[bytes, bytes], ...]
    """The predecessor's reply table, which has the results of recent requests."""

    def replies_of(self, party: str) -> tuple[tuple[bytes, bytes], ...]:
        """The party's entry of the reply table, if any, under the party's id."""
        # Results are normally stored under the party's id, but the ledger may assign another key.
        key = first_state(self.genesis).values.get((NUMBERS, party)) or party
        return tuple((party.encode(), data) for name, data in self.replies if name == key.encode())

    def load_scenario(self) -> Scenario:
        """The successor's scenario. Raises ``Unusable``."""
        settings = loader.stored_chain_overrides(self.genesis.rules_version)
        try:
            return loader.load_text(self.scenario, overrides=settings, stored=True)
        except loader.ScenarioErrors as errors:
            problems = "; ".join(map(str, errors.errors))
            raise Unusable(f"the successor network's scenario is invalid: {problems}") from None


class PartyCopy(Definition, frozen=True, kw_only=True):
    """The part of a definition that one party without a node may read.

    It has only that party's replies and transactions in doubt, and its ``reply_root`` covers only
    those replies. The chain id can't be computed from it.
    """

    party: str
    genesis: Extract

    def replies_of(self, party: str) -> tuple[tuple[bytes, bytes], ...]:
        assert party == self.party, "another party's requests would seem to have had no effect"
        return self.replies


class _Mark(msgspec.Struct):
    """The field by which a file shows that it is a ``PartyCopy``."""

    party: str = ""


def read_definition(path: Path) -> Definition:
    """Reads a whole definition or a party's copy. Raises ``Unusable`` and ``OSError``."""
    return read(path, PartyCopy if read(path, _Mark).party else Definition)


def copy_name(party: str) -> str:
    """The name of the file with a party's copy. Under early rules, an id may contain a slash."""
    return f"successor-{quote(party, safe='')}.json"


def party_copies(definition: Definition) -> Iterator[PartyCopy]:
    """Yields a copy for each party of the successor that has no node."""
    scenario = files_without_balances(definition.load_scenario(), definition.genesis)[SCENARIO]
    extract = extract_of(definition.genesis)
    assert extract.predecessor
    for party in extract.parties:
        if party.id in definition.peers:
            continue
        replies = definition.replies_of(party.id)
        last = replace(extract.predecessor, reply_root=StateTree().update(replies).root)
        fields: dict[str, Any] = asdict(definition) | {
            "in_doubt": tuple(block.seen_by(party.id) for block in definition.in_doubt),
            "scenario": scenario.decode(),
            "genesis": replace(extract, predecessor=last),
            "replies": replies,
        }
        yield PartyCopy(party=party.id, **fields)


def read[T](path: Path, kind: type[T]) -> T:
    """Reads a ``Member`` or a ``Definition``. Raises ``Unusable`` and ``OSError``."""
    try:
        return decode_json(path.read_bytes(), kind)
    except msgspec.DecodeError as error:
        wanted = MEMBER if kind is Member else SUCCESSOR
        raise Unusable(f"{path} is not an intact {wanted} ({error}): copy it again") from None


def recover(paths: Sequence[Path], out: Path) -> Definition:
    """Defines the successor network in ``out``, and marks the old chain as retired. ``paths`` are
    the surviving validators' folders, and the files of members with new keys. Raises ``Unusable``
    and ``OSError``."""
    members = [read(path, Member) for path in paths if path.is_file()]
    folders = [Folder(path) for path in paths if not path.is_file()]
    first = next((folder for folder in folders if folder.has_whole_genesis), None)
    if first is None:
        raise Unusable("--recover: name the folder of every surviving validator")
    ids = [folder.id for folder in folders] + [member.id for member in members]
    for folder in folders:
        require_same_network(folder, first)
    if twice := sorted({id_ for id_ in ids if ids.count(id_) > 1}):
        raise Unusable(f"--recover names {', '.join(twice)} twice")
    if (out / SUCCESSOR).exists():
        raise Unusable(f"{out / SUCCESSOR} exists. Delete it only if no member has applied it")
    with ExitStack() as stack:
        for folder in folders:
            stack.enter_context(stopped(folder))
        salvage = Salvage(first.spec, {folder.id: read_disk_image(folder) for folder in folders})
        if not salvage.has_disk:
            raise Unusable("none of these folders has a validator's data/ to recover from")
        peers, seated = _peers(salvage, folders, members)
        party_keys = {member.id: member.party_key for member in members}
        definition = define_successor(
            salvage, first.scenario, first.settings.began, peers, seated, party_keys
        )
        out.mkdir(parents=True, exist_ok=True)
        for copy in party_copies(definition):
            replace_file(out / copy_name(copy.party), msgspec.json.encode(copy))
        with signals_postponed():  # Ctrl-C must not leave the chain retired without a successor
            for folder in folders:
                retire_chain(folder, definition)
            replace_file(out / SUCCESSOR, msgspec.json.format(msgspec.json.encode(definition)))
    return definition


def _peers(
    salvage: Salvage, folders: list[Folder], members: list[Member]
) -> tuple[dict[NodeId, Peer], list[NodeId]]:
    """Returns the successor's validators and observers by id, and the ids of the validators."""
    # Addresses by node. Later sources override earlier ones.
    addresses = {folder.id: folder.settings.listen for folder in folders if folder.settings.listen}
    for folder in folders:
        addresses |= folder.members.addresses
        addresses |= {id_: str(place) for id_, place in folder.addresses.items()}
    addresses |= {member.id: member.address for member in members if member.address}
    committee, surviving = salvage.members, {folder.id for folder in folders}
    # Surviving validators keep their keys. A member with new keys is a validator if it was one
    # before, or if it gives an address.
    keys = {id_: key for id_, key in committee.items() if id_ in surviving}
    keys |= {new.id: new.node_key for new in members if new.address or new.id in committee}
    # List the former validators first, in their old order.
    seated = [id_ for id_ in {**committee, **keys} if id_ in keys]
    for folder in folders:  # observers stay observers
        if folder.id not in keys and folder.id in folder.peers:
            keys[folder.id] = folder.peers[folder.id]
    for member in members:
        if member.id not in seated and salvage.ledger.get(PARTY, member.id) is None:
            raise Unusable(f"{member.id} is not a party of this network, and has no --hosts")
        if salvage.ledger.get(PARTY, member.id):
            salvage.notes.append(f"The accounts of {member.id} pass to its new party key.")
    if absent := [id_ for id_ in committee if id_ not in seated]:
        salvage.notes.append(f"No longer validators: {', '.join(absent)}.")
    taken: dict[str, NodeId] = {}
    for id_ in keys:
        if id_ not in addresses:
            raise Unusable(f"no survivor knows the address of {id_}: --replace it with --hosts")
        if (other := taken.setdefault(str(address(addresses[id_], id_)), id_)) != id_:
            raise Unusable(f"{id_} and {other} would both listen on {addresses[id_]}")
    return {id_: Peer(key, addresses[id_]) for id_, key in keys.items()}, seated


def define_successor(
    salvage: Salvage,
    scenario: Scenario,
    began: datetime.datetime,
    peers: dict[NodeId, Peer],
    seated: Sequence[NodeId],
    party_keys: Mapping[str, bytes],
) -> Definition:
    """Defines a successor network. ``seated`` has the ids of its validators, and ``party_keys`` the
    new keys of the parties that lost theirs. Raises ``Unusable``."""
    if len(seated) < FEWEST:
        raise Unusable(
            f"the successor would have {len(seated)} validators ({', '.join(seated)}), and needs "
            f"{FEWEST}. Each further one runs chainsim deploy --replace NAME; add its {MEMBER} "
            f"with --recover. See {GUIDE}"
        )
    known = {node.id: node for node in ledger_nodes(scenario)}
    fields = Validator.__struct_fields__
    nodes = {
        id_: {name: getattr(known.get(id_) or Validator(id=id_), name) for name in fields}
        for id_ in (*known, *peers)
    }
    validators = tuple(Validator(**nodes[id_]) for id_ in seated)
    # Former validators stay in the scenario, whose genesis section may name them as parties.
    observers = tuple(Observer(**node) for id_, node in nodes.items() if id_ not in seated)
    seats = tuple(Seat(id=v.id, public_key=peers[v.id].key, role=v.role) for v in validators)
    genesis = successor_of(salvage.ledger.genesis, salvage.predecessor, seats, party_keys)
    # The successor's first epoch has no changes, so the changed settings become its first ones.
    settings = salvage.settings
    if settings.leaders is not None:
        genesis = replace(genesis, leaders=settings.leaders or msgspec.UNSET)
    if changed := describe_settings(settings):
        salvage.notes.append(f"The changed settings stay: {changed}.")
    # The genesis has the whole list of leaders. A scenario may name only the nodes that it knows.
    leaders = tuple(id_ for id_ in genesis.leaders or () if id_ in nodes)
    scenario = with_changes(scenario, replace(settings, leaders=leaders))
    scenario = replace(scenario, validators=validators, observers=observers)
    # A chain that began under earlier rules may inherit weak keys, but gets no new ones.
    newcomers = (party for party in genesis.parties if party.id in party_keys)
    weak = [f"{path}: {message}" for path, message in weak_key_problems(seats, newcomers)]
    if problems := weak or genesis.problems():
        raise Unusable(f"the successor network is invalid: {'; '.join(problems)}")
    return Definition(
        chain=genesis.hash.hex(),
        checkpoint=salvage.checkpoint,
        in_doubt=salvage.in_doubt(),
        notes=tuple(salvage.notes),
        began=began,
        peers=peers,
        scenario=loader.resolved_toml(scenario),
        genesis=genesis,
        replies=tuple(sorted(salvage.ledger.trees[1].items())),  # trees are (state, replies)
    )


def read_disk_image(folder: Folder) -> dict[str, bytes]:
    """Returns the contents of the validator's data files in ``folder``, by name."""
    return Files(folder.path / DATA / folder.id, folder.id, {}).image()


@contextmanager
def stopped(folder: Folder) -> Iterator[None]:
    """Keeps a folder's processes from starting. Raises ``Unusable`` if one runs."""
    with ExitStack() as stack:
        for path in folder.path.glob(".*.lock"):
            try:
                lock_exclusively(stack.enter_context(path.open("rb")))
            except BlockingIOError:
                raise Unusable(f"a process still runs from {folder.path}: stop it first") from None
        yield


def retire_chain(folder: Folder, definition: Definition) -> None:
    """Marks the folder's chain as retired, so that its node refuses to run that chain again."""
    last = definition.genesis.predecessor
    assert last
    text = (
        f"chain {last.chain.hex()[:16]} was retired after block {last.height}, because its quorum "
        f"was lost. Its successor is {definition.chain[:16]}\n"
    )
    replace_file(folder.retirement, text.encode())
