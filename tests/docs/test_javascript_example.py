"""Runs the JavaScript example of docs/guides/any-language.md with the page's command."""

import json
import shlex
import shutil

import pytest

from chainsim.support.exit_codes import ExitCode
from chainsim.users_protocols.external import commands
from tests.docs.pages import ROOT, blocks
from tests.unit.protocols.external.support import cli

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("node"), reason="needs Node.js 26"),
]

BLOCKS = [*blocks((ROOT / "docs/guides/any-language.md").read_text("utf-8"))]
[PROGRAM] = (block.text for block in BLOCKS if "createInterface" in block.text)
[RUN] = (block.text.splitlines()[0] for block in BLOCKS if '"node sequencer.js"' in block.text)


@pytest.fixture
def chainsim(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "sequencer.js").write_text(PROGRAM, "utf-8")

    def run(command, *options):
        code = cli(*shlex.split(command)[1:], *options, "--json")
        return code, json.loads(capsys.readouterr().out)

    yield run
    commands.revoke()


def test_the_sequencer_passes_and_stalls_only_if_its_first_peer_stays_down(chainsim):
    assert chainsim(RUN, "--fault", "crash node=n1 at=1s for=2s")[0] == ExitCode.OK
    code, summary = chainsim(RUN, "--fault", "crash node=n1 at=1s")
    assert (code, summary["first_violation"]["check"]) == (ExitCode.LIVENESS, "liveness")
