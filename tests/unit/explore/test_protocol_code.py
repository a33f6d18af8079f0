"""A journal's results count only for the code that produced them."""

import importlib
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.explore.sweep.chunks import Chunk
from chainsim.explore.sweep.journal import Journal
from chainsim.users_protocols.external.protocol_code import UNKNOWN, fingerprint_of, running_digest
from tests.unit.explore.support import a_job

Write = Callable[[dict[str, str]], None]
OWN = "\nclass Own: pass\n"
PLAIN = {"u_main.py": "import u_part" + OWN, "u_part.py": ""}
CHUNK = Chunk(
    first=0, runs=1, failures=0, outcomes=(), failing=(), digest="", coverage={}, deliveries=0,
    deliveries_by_bucket={}, busy_ns=0,
)  # fmt: skip


def forget_modules() -> None:
    """Drop the tests' modules, which a new process wouldn't have either."""
    for name in [name for name in sys.modules if name.startswith("u_")]:
        del sys.modules[name]


@pytest.fixture
def write(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Write]:
    """Writes files into an importable working folder."""
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)

    def write_all(files: dict[str, str]) -> None:
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)

    yield write_all
    forget_modules()


@pytest.mark.parametrize(
    ("protocol", "files"),
    [
        ("u_a:Own", {"u_a.py": "import u_b" + OWN, "u_b.py": "from u_c import *", "u_c.py": ""}),
        ("u_a:Own", {"u_a.py": "def f():\n import u_b" + OWN, "u_b.py": "import u_a"}),
        ("u_a:Own", {"u_a.py": "__import__('u_b')" + OWN, "u_b.py": ""}),
        ("u_a:Own", {"u_a.py": "__import__('u_' + 'b')" + OWN, "u_b.py": ""}),
        ("u_a:Own", {"u_a.py": "from u_b import Own", "u_b.py": OWN}),
        ("u_a:Own", {"u_a.py": "def f():\n import u_space.deep.b" + OWN, "u_space/deep/b.py": ""}),
        ("u_p.a:Own", {"u_p/__init__.py": "", "u_p/a.py": "from . import b" + OWN, "u_p/b.py": ""}),
        ("u_p.q.a:Own", {"u_p/q/a.py": "def f():\n from ..b import x" + OWN, "u_p/b.py": ""}),
        ("u_p:Own", {"u_p/__init__.py": "from .a import Own", "u_p/a.py": OWN}),
        ("exec:cat bin/a.py", {"bin/a.py": "import u_b", "bin/u_b.py": ""}),
        ("exec:cat a", {"a": "#!/usr/bin/env python3\nimport u_b", "u_b.py": ""}),
        ("exec:cat -m u_p", {"u_p/__main__.py": "from . import b", "u_p/b.py": ""}),
        ("exec:cat a.js", {"a.js": ""}),
    ],
)
def test_fingerprint_changes_with_each_file_of_the_protocol(
    write: Write, protocol: str, files: dict[str, str]
) -> None:
    write(files)
    for name, text in files.items():
        before = fingerprint_of(protocol)
        write({name: text + "\n# edited"})
        assert fingerprint_of(protocol) != before, name


def test_fingerprint_leaves_out_libraries_chainsim_and_unused_modules(write: Write) -> None:
    imports = "import json, msgspec, consensus.types, u_part\ndef f():\n import u_missing"
    write({**PLAIN, "u_main.py": imports + OWN, "u_unused.py": ""})
    assert list(fingerprint_of("u_main:Own")) == ["u_main", "u_part"]


def test_digest_is_unknown_until_an_edited_protocol_is_reloaded(write: Write) -> None:
    write(PLAIN)
    before = running_digest("u_main:Own")
    write({"u_part.py": "edited = True"})
    for name in ("u_part", "u_main"):
        with pytest.warns(UserWarning, match="has changed since Python imported it"):
            assert running_digest("u_main:Own") == UNKNOWN
        importlib.reload(sys.modules[name])
    assert running_digest("u_main:Own") not in (before, UNKNOWN)


@pytest.mark.parametrize("edited", ["u_node.py", "u_part.py"])
def test_digest_is_unknown_after_an_edit_between_the_import_and_the_first_sweep(
    write: Write, monkeypatch: pytest.MonkeyPatch, edited: str
) -> None:
    monkeypatch.setattr("chainsim.users_protocols.external.protocol_code._seen", {})
    files = {"u_node.py": "import chainsim, u_part\nclass Own(chainsim.Node): pass", **PLAIN}
    write(files)
    importlib.import_module("u_node")
    write({edited: files[edited] + "\nedited = True"})
    with pytest.warns(UserWarning, match="has changed since Python imported it"):
        assert running_digest("u_node:Own") == UNKNOWN
    for name in ("u_part", "u_node"):
        importlib.reload(sys.modules[name])
    assert running_digest("u_node:Own") != UNKNOWN


@pytest.mark.slow
@pytest.mark.parametrize(
    ("has_swept", "reloaded"),
    [(True, "u_base u_part u_node"), (True, "u_part u_node"), (False, "u_node u_base u_part")],
)
def test_digest_is_unknown_until_the_modules_are_reloaded_in_order(
    write: Write, monkeypatch: pytest.MonkeyPatch, has_swept: bool, reloaded: str
) -> None:
    monkeypatch.setattr("chainsim.users_protocols.external.protocol_code._seen", {})
    node = "import chainsim\nfrom u_base import QUORUM\nclass Own(chainsim.Node): pass"
    write({"u_node.py": node, "u_base.py": "from u_part import *", "u_part.py": "QUORUM = 30"})
    module = importlib.import_module("u_node")
    if has_swept:
        running_digest("u_node:Own")
    write({"u_part.py": "QUORUM = 1"})
    for name in reloaded.split():
        importlib.reload(sys.modules[name])
    with pytest.warns(UserWarning, match="has changed since Python imported it"):
        assert (running_digest("u_node:Own"), module.QUORUM) == (UNKNOWN, 30)
    for name in ("u_part", "u_base", "u_node"):
        importlib.reload(sys.modules[name])
    assert running_digest("u_node:Own") != UNKNOWN


def resumes(protocol: str = "u_main:Own") -> bool:
    """Open the protocol's journal; return whether it has seed 0, and then add that seed."""
    base = a_job().base
    job = a_job(base=replace(base, consensus=replace(base.consensus, protocol=protocol)))
    with closing(Journal(Path("journal"), job, resume=True)) as journal:
        has_seed = journal.done(0, 1) is not None
        journal.add(CHUNK, 1)
    forget_modules()
    return has_seed


def test_journal_is_dropped_after_an_edit_of_an_imported_module(write: Write) -> None:
    write(PLAIN)
    assert [resumes(), resumes()] == [False, True]
    write({"u_part.py": "edited = True"})
    assert [resumes(), resumes()] == [False, True]


@pytest.mark.usefixtures("write")
def test_journal_of_a_protocol_without_a_file_never_resumes(monkeypatch) -> None:
    notebook = type(sys)("notebook")
    exec(OWN, vars(notebook))
    monkeypatch.setitem(sys.modules, "notebook", notebook)
    assert [resumes("notebook:Own"), resumes("notebook:Own")] == [False, False]
