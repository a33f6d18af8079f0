"""Checks that a user's consensus protocol, a subclass of ``Node``, is deterministic.

A run's events are given to new objects of the class, which must answer with the same effects as the
first ones did. ``check_in_process`` does so in this process. ``check_in_new_process`` does so in a
new one, which reveals a dependence on Python's random hash seed, such as a loop over a set. That
process runs this file as a module, and gets the events on standard input.

Events and answers are lines of JSON, and an ``ObjectHost`` passes them to the objects of one run.
"""

import io
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from typing import Final

from chainsim.support import repetition, stopping
from chainsim.support.guard import timeout_s
from chainsim.support.repetition import ACTS_DIFFERENTLY, NESTED_VARIABLE, NotRepeated
from chainsim.support.system import own_python
from chainsim.support.user_warnings import warn_of_scenario
from chainsim.users_protocols.external.child import ChildFailure, difference
from chainsim.users_protocols.external.hash_seed import fixed
from chainsim.users_protocols.external.host import EVENT, ObjectHost
from chainsim.users_protocols.external.wire import without_notes
from scenarios.support import shell

Transcript = Sequence[tuple[bytes, bytes]]
"""Each event of a run, with the node's answer."""

_NOT_IMPORTABLE: Final = "it can't be loaded there. Define the class in a module of its own"


def check_in_process(first: ObjectHost, transcript: Transcript) -> None:
    """Repeat the events of the host ``first``, one node after another. That differs from the order
    of the run, and so also reveals state that nodes share. Raises ``ChildFailure``."""
    second = ObjectHost(first.protocol, first.codec)
    with _mute_debug_output():
        for line, answer in sorted(transcript, key=lambda pair: -EVENT.decode(pair[0]).instance):
            advice = (
                "Keep all state in self, not in a class or module, and use self.random and "
                "self.now_us"
            )
            _compare(second, line, answer, second.exchange(line), advice)


def check_in_new_process(host: ObjectHost, transcript: Transcript) -> str:
    """Repeat the events in a new Python process, as a later replay of the run would.

    Raises ``ChildFailure`` if the protocol is not deterministic. If the check is impossible, this
    warns and returns the reason; otherwise it returns "".
    """
    if repetition.is_repeating() or not transcript:
        return ""
    try:
        _compare_new_processes(host, transcript)
    except NotRepeated as reason:
        warn_of_scenario(reason.warning(host.protocol))
        return str(reason)
    return ""


def _compare_new_processes(host: ObjectHost, transcript: Transcript) -> None:
    """Raise ``ChildFailure`` if two new processes disagree, and ``NotRepeated`` if they agree with
    each other but not with the transcript."""
    lines = [line for line, _ in transcript]
    original = [answer for _, answer in transcript]
    own_seed = fixed()  # this process's PYTHONHASHSEED; None if it is random
    first = _answers_of_new_process(host.protocol, lines, 1 if own_seed is None else own_seed)
    if own_seed is not None and first == original:
        return
    # Compare two new processes with different hash seeds, so that the verdict is reproducible. This
    # process is a poor reference: a test may have patched the class here, and its random hash seed
    # may by chance order a small set just as the new process did.
    second = _answers_of_new_process(host.protocol, lines, 1 if own_seed == 2 else 2)
    advice = (
        "The order of a set and hash() differ between Python processes: use sorted() and hashlib, "
        f"or start the command with {shell.assignment('PYTHONHASHSEED', '0').rstrip()}"
    )
    if own_seed is not None:
        advice = (
            "PYTHONHASHSEED must be set before Python starts, and doesn't order a set of objects "
            "that are hashed by their address: use sorted(), or define __hash__"
        )
    try:
        for line, answer, again in zip(lines, first, second, strict=False):
            _compare(host, line, answer, again, advice)
    except ChildFailure as failure:
        failure.needs_hash_seed = own_seed is None
        raise
    # The new processes agree with each other. That says nothing about the original run, unless they
    # also gave its answers.
    for answers in (first, second):
        if len(answers) < len(lines) or not all(map(_is_same, answers, original)):
            raise NotRepeated(ACTS_DIFFERENTLY)


def _is_same(answer: bytes, again: bytes) -> bool:
    """Whether two answers are equal, apart from notes, which don't affect a run."""
    return answer == again or without_notes(answer) == without_notes(again)


def _compare(host: ObjectHost, line: bytes, answer: bytes, again: bytes, advice: str) -> None:
    if not _is_same(answer, again):
        host.line = line
        what = f"is not deterministic: a new node answered the same events differently. {advice}"
        host.fail("nondeterminism", what, *difference(answer, again))


def _answers_of_new_process(protocol: str, lines: list[bytes], hash_seed: int) -> list[bytes]:
    """Return a new process's answers to the events ``lines``, up to its first failure. Raises
    ``NotRepeated`` if there are none."""
    if protocol.startswith("__"):  # such as __main__, which is another module in each process
        raise NotRepeated(_NOT_IMPORTABLE)
    try:
        done = subprocess.run(
            [*own_python.PYTHON, "-m", __name__, protocol],
            input=b"\n".join(lines),
            capture_output=True,
            env=repetition.environment(hash_seed),
            timeout=min(timeout_s(), stopping.time_left_s()),
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise NotRepeated("that took too long. Raise CHAINSIM_EXEC_TIMEOUT") from None
    except OSError as error:
        raise NotRepeated(f"Python did not start: {error}") from None
    # The user's code may also write to standard output, so each answer has a prefix.
    prefix = NESTED_VARIABLE.encode()
    printed = done.stdout.split(b"\n")[:-1]
    answers = [line.partition(prefix)[2] for line in printed if prefix in line]
    if not answers:
        raise NotRepeated(_NOT_IMPORTABLE)
    return answers


@contextmanager
def _mute_debug_output() -> Iterator[None]:
    """Silence ``print`` and ``breakpoint``, which the user has already seen in the real run."""
    hook = sys.breakpointhook
    sys.breakpointhook = lambda *_args, **_options: None
    try:
        with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
            yield
    finally:
        sys.breakpointhook = hook


def _answer_standard_input(protocol: str) -> None:
    """Answer each event on standard input. This is the main function of the new process."""
    lines = sys.stdin.buffer.readlines()
    output = sys.stdout.buffer
    with _mute_debug_output():
        host = ObjectHost(protocol)
        for line in lines:
            output.write(b"%b%b\n" % (NESTED_VARIABLE.encode(), host.exchange(line)))


if __name__ == "__main__":
    _answer_standard_input(sys.argv[1])
