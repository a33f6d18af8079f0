"""The fuzzer's seed corpus: valid messages of all types, and some programs."""

from hashlib import sha256
from pathlib import Path

from consensus.encoding import encode
from tests.fuzz.program import ACTS, STEPS
from tests.unit.pbft.captured import captured


def write(folder: Path) -> None:
    """Write the seed corpus to ``folder``, naming each file by its hash."""
    folder.mkdir(exist_ok=True)
    seeds = [b"\x00" + encode(message) for message in captured()]
    seeds += [b"\x40" + bytes([act]) * STEPS for act in range(len(ACTS))]
    seeds += [b"\x40" + program(number) for number in range(64)]
    for seed in seeds:
        (folder / sha256(seed).hexdigest()[:16]).write_bytes(seed)


def program(number: int) -> bytes:
    """Return 512 pseudo-random bytes, determined by ``number``."""
    return b"".join(sha256(b"%d/%d" % (number, part)).digest() for part in range(16))
