"""Runs each row (measurement) of ``chainsim bench`` in a subprocess, and saves and reads
results."""

import platform
import subprocess
from pathlib import Path
from typing import Final

import msgspec

from chainsim._version import __version__
from chainsim.benchmark.measure import BenchmarkFailed, BenchRow
from chainsim.support.system import own_python
from chainsim.support.text.json_input import decode_json

FORMAT: Final = 2


class Saved(msgspec.Struct, frozen=True, kw_only=True):
    """File format of ``bench --save`` and ``bench --compare``."""

    bench: int = FORMAT
    """Version of this format."""
    chainsim: str
    python: str
    rows: tuple[BenchRow, ...]


class NotSaved(Exception):
    """A file is not a readable result of ``bench --save``."""


def measured(name: str) -> BenchRow:
    """Measures the row ``name`` in a subprocess. Raises ``BenchmarkFailed``."""
    process = subprocess.run(
        [*own_python.PYTHON, "-m", "chainsim.benchmark", name],
        env=own_python.environment(),
        capture_output=True,
        encoding="utf-8",
        errors="replace",
        check=False,
    )
    if process.returncode:
        raise BenchmarkFailed(f"row {name}: {process.stderr.strip()[-500:]}")
    return decode_json(process.stdout, BenchRow)


def encode_bench_rows(rows: tuple[BenchRow, ...]) -> bytes:
    """Encodes benchmark rows as the JSON of ``bench --save``."""
    saved = Saved(chainsim=__version__, python=platform.python_version(), rows=rows)
    return msgspec.json.format(msgspec.json.encode(saved), indent=1) + b"\n"


def read(path: Path) -> Saved:
    """Reads a file written by ``bench --save``. Raises ``NotSaved``."""
    try:
        saved = decode_json(path.read_bytes(), Saved)
    except OSError as error:
        raise NotSaved(f"{path}: {error.strerror or error}") from error
    except msgspec.DecodeError as error:
        raise NotSaved(
            f"{path}: no measurements: {error}; chainsim bench --save writes some"
        ) from error
    if saved.bench != FORMAT:
        raise NotSaved(
            f"{path}: format {saved.bench}, and this version reads {FORMAT}; measure again"
        )
    return saved
