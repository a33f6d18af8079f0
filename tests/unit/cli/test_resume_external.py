"""A resumed sweep of an external protocol never reports results of older code."""

import json
import shlex
import sys
from pathlib import Path

import pytest

import chainsim as api
from chainsim.users_protocols.external import commands

pytestmark = pytest.mark.slow

SCRIPT = (Path(__file__).parents[1] / "protocols/external/sequencer.py").read_text(encoding="utf-8")


@pytest.fixture
def sweep(chainsim, tmp_path):
    """Resumes a sweep of ``main.py``, which runs ``protocol.py``; returns its JSON."""
    (tmp_path / "main.py").write_text(f"exec(open({str(tmp_path / 'protocol.py')!r}).read())")
    command = shlex.join([sys.executable, "-S", str(tmp_path / "main.py")])

    def run():
        options = "--seeds", "1", "--jobs", "1", "--kinds", "slow", "--no-shrink", "--json"
        options += "--out", str(tmp_path), "--exec", command
        done = chainsim("explore", "explore-protocol", "--resume", *options)
        commands.revoke()
        return json.loads(done.stdout)["sweeps"][0]

    return run


def test_resumed_sweep_runs_all_seeds_again_if_the_external_program_changed(sweep, tmp_path):
    (tmp_path / "protocol.py").write_text(SCRIPT)
    assert [sweep()["resumed"], sweep()["resumed"]] == [0, 1]
    with (tmp_path / "main.py").open("a") as file:
        file.write("\n# changed")
    assert [sweep()["resumed"], sweep()["resumed"]] == [0, 1]


def test_resumed_sweep_reruns_a_failed_seed_after_a_fix_in_an_indirectly_loaded_file(
    sweep, tmp_path
):
    broken = SCRIPT.replace('"decide"', '"decided"')
    assert broken != SCRIPT
    (tmp_path / "protocol.py").write_text(broken)
    assert sweep()["failures"] == 1
    (tmp_path / "protocol.py").write_text(SCRIPT)
    assert sweep()["failures"] == 0


def test_sweep_starts_an_allowed_program_again_after_an_edit_of_its_module(tmp_path):
    (tmp_path / "main.py").write_text("import part")
    source = SCRIPT.replace('__name__ == "__main__"', "True")
    command = shlex.join([sys.executable, "-B", "-S", str(tmp_path / "main.py")])
    options = {"seeds": 1, "kinds": ["slow"], "shrink": False, "resume": True, "out": tmp_path}
    failures = []
    with commands.temporary_permissions():  # so an idle process outlives the first sweep
        for text in (source, source.replace('"decide"', '"decided"')):
            (tmp_path / "part.py").write_text(text)
            failures.append(
                api.sweep("explore-protocol", command=command, **options).report.failures
            )
    assert failures == [0, 1]
