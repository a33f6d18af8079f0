"""Creates and replaces the private key files in a deployed institution's folder.

The *party key* signs transactions. Its replacement, the *next key*, waits in a file of its own
until the ledger accepts a KEY_ROTATE transaction. The *node key* signs a validator's votes. Only
the owner can read these files.
"""

from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from chainsim.processes.deployed.folder import DATA, NEXT_KEY, NODE_KEY, PARTY_KEY, Folder
from chainsim.processes.files import Files, replace_file, sync_path
from nodes.durable import formats
from nodes.ledger.transactions import KeyRotate, decode


def save(path: Path, key: Ed25519PrivateKey, earlier: bytes = b"") -> None:
    """Writes a key file atomically; ``earlier`` is the PEM text of older keys to keep."""
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    replace_file(path, earlier + pem)


def generate(path: Path) -> bytes:
    """Writes a new private key to ``path``, and returns its public key."""
    key = Ed25519PrivateKey.generate()
    save(path, key)
    return key.public_key().public_bytes_raw()


def rotation_body(folder: Folder) -> str:
    """Returns the TOML body of a KEY_ROTATE to the next key, which it generates if necessary."""
    signer = folder.next_signer()
    key = generate(folder.path / NEXT_KEY) if signer is None else signer.public_key
    return f'new_public_key = "{key.hex()}"'


def is_rotation_to_next_key(folder: Folder, operation: bytes) -> bool:
    """Whether ``operation`` is a KEY_ROTATE to the party's next key."""
    transaction = decode(operation)
    if transaction is None or not isinstance(transaction.body, KeyRotate):
        return False
    signer = folder.next_signer()
    return signer is not None and signer.public_key == transaction.body.new_public_key


def adopt_next_key(folder: Folder) -> None:
    """Makes the party's next key its current one. Raises ``OSError``."""
    (folder.path / NEXT_KEY).rename(folder.path / PARTY_KEY)
    sync_path(folder.path)


def renew_node_key(folder: Folder) -> tuple[bytes, bool]:
    """Adds a new node key; returns (its public key, whether the validator's vote log was lost).

    The vote log records what the validator has signed. Without it, the validator could contradict
    its earlier votes, so the old keys must never sign again. They are then renamed, along with the
    old data, and empty data files are created. Raises ``Unusable`` and ``OSError``."""
    key, file = Ed25519PrivateKey.generate(), folder.path / NODE_KEY
    with folder.locked(folder.id) as journal:
        disk = folder.path / DATA / folder.id
        files = Files(disk, folder.id, formats(folder.spec.declared))
        is_lost = bool(files.open().forgotten)
        if is_lost:
            for path in (file, disk):
                if path.exists():  # the number of this start's trace file makes the name unique
                    path.rename(path.with_name(f"{path.name}.retired-{int(journal.stem)}"))
        save(file, key, file.read_bytes() + b"\n" if file.exists() else b"")
        if is_lost:
            files.format()
    return key.public_key().public_bytes_raw(), is_lost
