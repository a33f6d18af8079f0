"""A signal at any stage of a command leaves no half-written folder."""

import pkgutil
import signal
import threading

import pytest

from chainsim.cli import main
from chainsim.support.stopping import terminable


@pytest.fixture
def signal_before(monkeypatch):
    """Makes a function signal this process first. An unhandled signal does not end pytest."""

    def patch(name: str, number: int) -> None:
        original = pkgutil.resolve_name(name)

        def signalling(*arguments, **options):
            signal.raise_signal(number)
            return original(*arguments, **options)

        monkeypatch.setattr(name, signalling)

    handlers = {
        signal.SIGINT: signal.default_int_handler,
        signal.SIGTERM: lambda *_: None,
        signal.SIGHUP: lambda *_: None,
    }
    before = {number: signal.signal(number, handler) for number, handler in handlers.items()}
    yield patch
    for number, handler in before.items():
        signal.signal(number, handler)


def exit_code(*arguments: object) -> object:
    with pytest.raises(SystemExit) as end:
        main(list(map(str, arguments)))
    return end.value.code


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
@pytest.mark.parametrize(
    ("command", "stage"),
    [
        ("run", "runs.folder_writing.recorded.build"),
        ("run", "api.loading.copy_input_files"),
        ("run --real", "processes.local.run.RealRun"),
        ("deploy", "processes.deployed.deploy.sync_tree"),
    ],
)
def test_a_signal_leaves_no_folder(signal_before, small, tmp_path, command, stage, number):
    signal_before(f"chainsim.{stage}", number)
    assert exit_code(*command.split(), tmp_path / small, "--out", tmp_path / "out") == 128 + number
    assert not list((tmp_path / "out").iterdir())


def test_a_terminated_run_says_so(signal_before, small, tmp_path, capsys):
    signal_before("chainsim.processes.local.run.RealRun", signal.SIGTERM)
    assert exit_code("run", "--real", tmp_path / small, "--out", tmp_path / "out") == 143
    assert capsys.readouterr().err.endswith("The run was stopped, and nothing of it was kept.\n")


def test_ctrl_c_during_start_up_exits_130(signal_before):
    signal_before("chainsim.cli.common.installation.installation_problem", signal.SIGINT)
    assert exit_code("list") == 130


@pytest.mark.slow
def test_a_second_sighup_does_not_cut_the_cleanup(signal_before, small, tmp_path, monkeypatch):
    signal_before("chainsim.runs.folder_writing.recorded.summarise", signal.SIGHUP)
    signal_before("shutil.rmtree", signal.SIGHUP)
    code = exit_code("run", tmp_path / small, "--out", tmp_path / "out")
    monkeypatch.undo()  # pytest uses rmtree too
    assert code == 129
    assert not list((tmp_path / "out").iterdir())


@pytest.mark.slow
def test_a_run_under_nohup_ignores_sighup(signal_before, small, tmp_path):
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    signal_before("chainsim.runs.folder_writing.recorded.build", signal.SIGHUP)
    assert exit_code("run", tmp_path / small, "--out", tmp_path / "out") == 0


def test_a_signal_during_a_finalizer_still_ends_the_work():
    class Signalling:
        def __del__(self):
            signal.raise_signal(signal.SIGTERM)

    finished = []

    def work():
        Signalling()
        threading.Event().wait(5)
        finished.append(True)

    with pytest.raises(SystemExit, match="143"), terminable():
        work()
    assert not finished
