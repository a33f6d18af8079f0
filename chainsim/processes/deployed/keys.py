"""Private keys on disk, which only their owner can read."""

from __future__ import annotations

from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from chainsim.processes.deployed.folder import DATA, NODE_KEY, Folder
from chainsim.processes.files import Files, replace_file
from nodes.durable import formats


def save(path: Path, key: Ed25519PrivateKey, earlier: bytes = b"") -> None:
    """Writes a key file atomically; ``earlier`` is the PEM text of older keys to keep."""
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    replace_file(path, earlier + pem)


def renew(folder: Folder) -> tuple[bytes, bool]:
    """Adds a validator key; returns (public key, whether the disk was lost). After a loss, formats
    a new disk and retires the old keys, which must not sign again (rule 25). Raises ``Unusable``
    and ``OSError``."""
    key, file = Ed25519PrivateKey.generate(), folder.path / NODE_KEY
    with folder.locked(folder.id) as journal:
        disk = folder.path / DATA / folder.id
        files = Files(disk, folder.id, formats(folder.spec.declared))
        is_lost = bool(files.open().forgotten)
        for path in (file, disk) if is_lost else ():
            if path.exists():
                path.rename(path.with_name(f"{path.name}.retired-{int(journal.stem)}"))
        save(file, key, file.read_bytes() + b"\n" if file.exists() else b"")
        if is_lost:
            files.format()
    return key.public_key().public_bytes_raw(), is_lost
