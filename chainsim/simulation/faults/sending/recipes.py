"""Turns a message into a *recipe*, JSON that is valid under every seed, and back.

A recipe has the message's fields, with these forms for values:

    {"type": "prepare", "sender": "r2", ...}  a message; its sender signs it, if it has no signature
    {"copy": NAME, ...}                       a true message of the run, with any fields replaced
    {"batch_of": NAME}                        the batch of a true proposal
    {"digest_of": VALUE}                      the digest of a batch, a checkpoint or a message
    {"hex": "00ff"}                           any other bytes

A copy keeps its signature. A recipe therefore never signs for an honest validator, not even in a
shrunk run in which that validator has voted otherwise. Such a forgery would make a correct protocol
fail.
"""

from collections.abc import Collection, Mapping
from typing import Any, Final

import msgspec
from msgspec.structs import asdict

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.sending.archive import Archive, digest_of
from consensus.crypto import Signer
from consensus.declaration import Declaration
from consensus.encoding import encode
from consensus.messages import Batch, Message, Proposal, signed
from consensus.types import Digest, NodeId


class RecipeError(ValueError):
    """A recipe gives no message in this run. The text says why."""


def decoded(fields: Mapping[str, Any], protocol: Declaration) -> Message:
    """The message that a node would decode from ``fields``. Raises ``RecipeError``."""
    try:
        message: Message = protocol.decoder.decode(encode(fields))
    except (TypeError, OverflowError, msgspec.MsgspecError) as error:
        raise RecipeError(f"no node could decode this {fields['type']}: {error}") from None
    return message


def has_validator_key(world: Cluster, name: NodeId) -> bool:
    """Whether ``name`` is a node that has, had or may get a seat in the validator set."""
    host = world.network.hosts.get(name)
    return host is not None and host.keys is not None


def key_of(world: Cluster, name: NodeId) -> Signer:
    """The key with which a node signs now. Any other name gets a key that no validator set has."""
    host = world.network.hosts.get(name)
    if host is None or host.keys is None:
        assert world.signer_of is not None
        return world.signer_of(f"({name})")
    committee = world.committee() or world.first_committee
    for key in host.keys.held:
        if committee is not None and committee.holds(name, key.public_key):
            return key
    return host.keys.signer


class RecipeWriter:
    """Writes the recipe of one message, and finds the validators whose keys it needs."""

    def __init__(
        self, world: Cluster, archive: Archive, made: Mapping[Digest, Batch | Message]
    ) -> None:
        """``made`` has the batches and messages of a test's own making, by ``digest_of``."""
        self._world: Final = world
        self._archive: Final = archive
        self._made: Final = made
        self.signers: Final[set[NodeId]] = set()
        """The validators whose keys the recipe needs."""

    def write(self, message: Message, *, is_signed_again: bool) -> str:
        """The recipe of ``message``. Parts that equal true messages are copies. So is ``message``
        itself, unless it ``is_signed_again``."""
        recipe = self._message(message, is_signed_again=is_signed_again)
        return msgspec.json.format(msgspec.json.encode(recipe), indent=0).decode()

    def _value(self, value: object) -> object:
        if isinstance(value, Message):
            return self._message(value)
        if isinstance(value, Batch) and (name := self._archive.proposal_of(value)):
            return {"batch_of": name}
        if isinstance(value, msgspec.Struct):
            if value.__struct_config__.array_like:
                return self._value(msgspec.structs.astuple(value))
            return self._fields(asdict(value))
        if isinstance(value, tuple):
            return [self._value(item) for item in value]
        if isinstance(value, bytes):
            source = self._archive.source_of(value) or self._made.get(value)
            return {"hex": value.hex()} if source is None else {"digest_of": self._value(source)}
        return value

    def _fields(self, fields: Mapping[str, object]) -> dict[str, object]:
        stated = (name for name, value in fields.items() if value is not msgspec.UNSET)
        return {name: self._value(fields[name]) for name in stated}

    def _message(self, message: Message, *, is_signed_again: bool = False) -> dict[str, object]:
        fields, sender = asdict(message), message.sender
        is_own = fields["signature"] == key_of(self._world, sender).sign(message.signing_bytes)
        name, original = self._archive.with_signature(fields["signature"]) or ("", None)
        if type(original) is type(message) and not (is_own and is_signed_again):
            assert original is not None
            changes = {key: new for key, new in fields.items() if new != getattr(original, key)}
            return {"copy": name, **self._fields(changes)}
        if is_own:
            del fields["signature"]
            if has_validator_key(self._world, sender):
                self.signers.add(sender)
        if message.chain == self._world.chain:
            del fields["chain"]
        if not message.epoch:
            del fields["epoch"]
        return {"type": message.TYPE, **self._fields(fields)}


class RecipeReader:
    """Makes the message of a recipe, with no validator's key but those of ``signers``."""

    def __init__(self, world: Cluster, archive: Archive, signers: Collection[NodeId]) -> None:
        self._world: Final = world
        self._archive: Final = archive
        self._signers: Final = signers

    def read(self, recipe: str) -> Message:
        """Raises ``RecipeError``."""
        return self._message(msgspec.json.decode(recipe))

    def _value(self, value: object) -> object:
        match value:
            case list():
                return [self._value(item) for item in value]
            case {"type": str()} | {"copy": str()}:
                return self._message(value)
            case {"batch_of": str(name)}:
                proposal = self._true_message(name)
                return proposal.batch if isinstance(proposal, Proposal) else None
            case {"digest_of": source}:
                return self._digest(self._value(source))
            case {"hex": str(digits)}:
                try:
                    return bytes.fromhex(digits)
                except ValueError:
                    raise RecipeError(f'"{digits}" is not hexadecimal') from None
            case dict():
                return {name: self._value(item) for name, item in value.items()}
        return value

    def _digest(self, source: object) -> Digest:
        if isinstance(source, Message):
            return digest_of(source)
        try:
            return msgspec.convert(source, Batch).digest
        except msgspec.ValidationError as error:
            raise RecipeError(f"digest_of needs a batch or a message: {error}") from None

    def _message(self, recipe: Any) -> Message:
        fields = {name: self._value(item) for name, item in recipe.items()}
        if "copy" in fields:
            original = self._true_message(str(fields.pop("copy")))
            fields = {"type": original.TYPE, **asdict(original), **fields}
        stated = {name: value for name, value in fields.items() if value is not msgspec.UNSET}
        message = decoded({"chain": self._world.chain, "epoch": 0, **stated}, self._world.protocol)
        if unknown := sorted(stated.keys() - {"type", *message.__struct_fields__}):
            raise RecipeError(f"a {message.TYPE} has no field `{unknown[0]}`")
        if "signature" in fields:
            return message
        if has_validator_key(self._world, message.sender) and message.sender not in self._signers:
            raise RecipeError(f"{message.sender} must sign its message, but is not in `signers`")
        return signed(message, key_of(self._world, message.sender))

    def _true_message(self, name: str) -> Message:
        message = self._archive.named(name)
        if message is None:
            raise RecipeError(f"its message needs the {name}, which had not been sent")
        return message
