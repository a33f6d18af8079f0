"""A stored genesis with fields of a later release is not simply called changed."""

import json
import sqlite3
import zlib
from contextlib import closing
from pathlib import Path

import pytest

from chainsim.chain import origin

pytestmark = pytest.mark.slow

HINT = "so it may need a later release"


@pytest.fixture
def folder(chainsim) -> Path:
    """A run's folder. Its genesis is exported to ``genesis.json``."""
    done = chainsim("run", "quick", "--set", "consensus.signatures=ed25519", "--json")
    chainsim("export", "@last", "--format", "genesis", "-o", "genesis.json")
    return Path(json.loads(done.stdout)["run_dir"])


def with_new_field(text: str | bytes, *, is_hashed: bool = True) -> str:
    """A genesis whose parties have a new field. Hashing it would change the chain's id, for which
    another name stands in."""
    genesis = json.loads(text)
    for party in genesis["parties"]:
        party["rating"] = "AA"
    if is_hashed:
        genesis["chain"] += "-later"
    return json.dumps(genesis)


def said(done) -> str:
    return " ".join((done.stdout + done.stderr).split())


def test_only_a_trusted_genesis_with_unknown_fields_and_another_hash_gets_the_hint(
    chainsim, folder
):
    path = Path("genesis.json")
    text = path.read_text()
    assert chainsim("show", str(folder), "1.0", "--proof", "proof.json").returncode == 0
    for subject in (str(folder), "proof.json"):
        verify = ("verify", subject, "--genesis", "genesis.json")
        path.write_text(with_new_field(text, is_hashed=False))
        assert chainsim(*verify).returncode == 0
        path.write_text(json.dumps(json.loads(text) | {"chain": "other"}))
        changed = chainsim(*verify)
        path.write_text(with_new_field(text))
        later = chainsim(*verify)
        assert later.returncode == changed.returncode == 1
        assert f"(parties.rating), {HINT}" in said(later)
        assert HINT not in said(changed)


def test_each_reader_of_a_runs_own_genesis_gives_the_hint(chainsim, folder):
    with closing(sqlite3.connect(folder / "chain.sqlite")) as database, database:
        packed, *rest, _ = database.execute("SELECT * FROM origin").fetchone()
        row = (zlib.compress(with_new_field(zlib.decompress(packed)).encode()), *rest)
        checksum = origin._checksum(row, dict(database.execute("SELECT * FROM meta")))
        database.execute("UPDATE origin SET genesis = ?, checksum = ?", (row[0], checksum))
    for code, command, *options in (
        (1, "verify"),
        (0, "show"),
        (1, "show", "1.0", "--proof", "proof.json"),
        (0, "export", "--format", "genesis", "-o", "later.json"),
    ):
        done = chainsim(command, str(folder), *options)
        assert (done.returncode, HINT in said(done)) == (code, True), said(done)
