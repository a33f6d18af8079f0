"""Runs the walkthrough of docs/guides/real-nodes.md in a real shell."""

import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from tests.docs.pages import ROOT, blocks
from tests.live.leftovers import left
from tests.live.ports import free_ports

pytestmark = pytest.mark.slow


@pytest.mark.skipif(not (shutil.which("bash") and shutil.which("curl")), reason="needs bash, curl")
def test_the_deployment_walkthrough_finalises_three_payments_and_passes_collect(
    tmp_path: Path,
) -> None:
    walk, first = (
        (ROOT / "docs/guides/real-nodes.md").read_text("utf-8").split("\n## ")[1],
        free_ports(),
    )
    script = "\n".join(block.text for block in blocks(walk))
    script = re.sub(r"\b740(\d)\b", lambda found: str(first + int(found[1])), script)
    (tmp_path / "tmp").mkdir()
    (tmp_path / "chainsim").write_text(f'#!/bin/sh\nexec "{sys.executable}" -m chainsim "$@"\n')
    (tmp_path / "chainsim").chmod(0o700)
    own = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "TMPDIR": str(tmp_path / "tmp")}
    with subprocess.Popen(
        ["bash", "-ec", script],
        cwd=tmp_path,
        env={**os.environ, **own, "PYTHONPATH": str(ROOT), "no_proxy": "*"},
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as shell:
        try:
            output, _ = shell.communicate(timeout=300)
            assert (shell.returncode, left(tmp_path / "tmp")) == (0, []), output
        finally:
            with suppress(OSError):
                os.killpg(shell.pid, signal.SIGKILL)
    assert re.findall(r"OK: .* is final in block (\d)", output) == ["1", "2", "3"]
    hashes = re.findall(r"at height 3, block (\w+)", output)
    assert hashes == hashes[:1] * 4
    # On a busy machine the two view changes can add up to an outage, which the verdict warns of.
    assert re.search(
        r"everything holds: \d+ checks|no violation found, but service was down",
        " ".join(output.split()),
    ), output
    for log in tmp_path.glob("*.log"):
        assert log.read_text().endswith("stopped signal=SIGTERM height=3\n")
    (balances,) = tmp_path.glob("runs/*/export/balances.csv")
    assert re.search(r"dealer-b/cash.*100003000\.?00", balances.read_text("utf-8-sig"))
