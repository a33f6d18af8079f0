"""``python -m tests.fuzz [seconds]``: coverage-guided fuzzing (atheris) of decode and ``handle``.

An input that raises is saved in ``tests/fuzz/found/``. Add its bytes to ``FOUND`` in
``tests/fuzz/test_programs.py``, and fix the code.
"""

import sys
from pathlib import Path

import atheris

with atheris.instrument_imports(include=["consensus", "nodes"]):
    from tests.fuzz.program import play, read

HERE = Path(__file__).parent
FOUND = HERE / "found"


def one(data: bytes) -> None:
    """Run one fuzz input; its first byte selects whether the rest is a message or a program."""
    if data[:1] < b"\x40":
        read(data[1:])
    else:
        play(data[1:])


def main() -> None:
    """Fuzz for the given number of seconds (default 600), starting from the seed corpus."""
    from tests.fuzz.corpus import write

    seconds = sys.argv[1] if len(sys.argv) > 1 else "600"
    FOUND.mkdir(exist_ok=True)
    corpus = HERE / "corpus"
    write(corpus)
    arguments = [sys.argv[0], f"-max_total_time={seconds}", "-max_len=4096", "-timeout=20"]
    atheris.Setup([*arguments, f"-artifact_prefix={FOUND}/", str(corpus)], one)
    atheris.Fuzz()


if __name__ == "__main__":
    main()
