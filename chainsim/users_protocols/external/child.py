"""Runs a user's consensus protocol as a child process, which never outlives chainsim.

chainsim writes each event as one line of JSON, and the child answers with one line of effects (see
``wire``). Any breach of this exchange raises ``ChildFailure``.
"""

import os
import subprocess
import weakref
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final, NoReturn

import msgspec

from chainsim.support import wall_clock
from chainsim.support.exit_codes import Refused
from chainsim.support.guard import TIMEOUT_VARIABLE, timeout_s
from chainsim.support.stopping import checkpoint
from chainsim.support.system.children import process_tree_cpu_ns, start_tied_child
from chainsim.support.system.descriptors import READABLE, Poll, is_broken_pipe
from chainsim.support.text.foreign import sanitise_text
from chainsim.users_protocols.external import wire
from scenarios.support import shell

POLL_MS: Final = 100
CHECKPOINT_EVERY: Final = 8
"""The number of exchanges between two calls of ``checkpoint``, which raises if the user has asked
to stop. An exchange takes up to ``POLL_MS`` before it makes such calls itself."""
CHUNK_BYTES: Final = 1 << 16
BULK_PAUSE_S: Final = 0.002
"""The pause between two reads in ``Child.repeats``, so that answers are read in bulk."""
BULK_SILENCE_S: Final = 1.0
"""The time without an answer after which ``Child.repeats`` gives up."""
STDERR_BYTES: Final = 4_000
"""Only this many bytes at the end of the child's standard error are kept for display."""
SHOWN_BYTES: Final = 600
"""Error messages quote at most this many bytes of a line."""


class ChildFailure(Exception):
    """An external protocol broke the line protocol. ``kind`` is the class of the failure: hang,
    exit, malformed, oversized, misuse, panic, livelock or nondeterminism."""

    needs_hash_seed = False
    """Whether the likely cause is Python's hash randomisation: a ``Node`` subclass behaved
    differently only in another process, and ``PYTHONHASHSEED`` is not set."""

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(kind, message)
        self.kind = kind

    def __str__(self) -> str:
        return str(self.args[1])


def shown(line: bytes) -> str:
    """The beginning of a child's output line, escaped so that it is safe to print."""
    more = f"… ({len(line):,} bytes)" if len(line) > SHOWN_BYTES else ""
    return sanitise_text(line[:SHOWN_BYTES].decode(errors="replace")) + more


def difference(first: bytes, second: bytes) -> tuple[str, str]:
    """Excerpts of two answers, starting shortly before their first difference."""
    same = next(
        (n for n, pair in enumerate(zip(first, second, strict=False)) if len({*pair}) > 1), 0
    )
    start = max(0, same - 200)
    cut = "…" if start else ""
    return f"first: {cut}{shown(first[start:])}", f"second: {cut}{shown(second[start:])}"


class Child:
    """A protocol's child process after its handshake. Raises ``ChildFailure`` and ``Refused``."""

    def __init__(self, command: str) -> None:
        self.command: Final = command
        self.is_ready = False
        """Whether the child waits for a line; False after a failure or an interrupted exchange."""
        self.is_fresh = True
        """Whether no run has used the child."""
        self._timeout_s: Final = timeout_s()
        self._line = b""
        """The last line sent to the child, for error messages."""
        self._exchanges = 0
        self._stderr = b""
        self._new_stderr_bytes = 0
        """The number of bytes of standard error since the last ``take_stderr``."""
        self._process, end = _start_process(command)
        self._end: Final = weakref.finalize(self, end)
        """Kills the child; it also runs when this object is collected, or when Python exits."""
        process = self._process
        assert process.stdin and process.stdout and process.stderr  # noqa: PT018
        self._in, self._out, self._err = (
            stream.fileno() for stream in (process.stdin, process.stdout, process.stderr)
        )
        self._poll: Final = Poll()
        for descriptor in (self._in, self._err):
            os.set_blocking(descriptor, False)
        for descriptor in (self._out, self._err):
            self._poll.register(descriptor, READABLE)
        self._only_output: Final = [(self._out, READABLE)]
        """The result of a poll if the child has answered, and written nothing to standard error."""
        answer = self.exchange(wire.ENCODER.encode(wire.Hello(wire.VERSION)))
        self.greeting: Final = self.decode(wire.GREETING, answer)
        if self.greeting.version != wire.VERSION:
            versions = f"version {self.greeting.version}, and chainsim has version {wire.VERSION}"
            self.fail("misuse", f"speaks {versions}")

    def exchange(self, line: bytes) -> bytes:
        """Write one line and return the answer, both without their newline."""
        self.is_ready, self._line = False, line
        self._exchanges += 1
        if not self._exchanges % CHECKPOINT_EVERY:
            checkpoint()
        unsent = self._write(line + b"\n")
        chunk = b""
        if not unsent and self._poll.poll(POLL_MS) == self._only_output:
            chunk = os.read(self._out, CHUNK_BYTES)
            answer, newline, more = chunk.partition(b"\n")
            if newline and not more:  # The usual, fast case: one read got exactly one line.
                self.is_ready = True
                return answer
        return self._await_answer(unsent, chunk)

    def _await_answer(self, unsent: bytes, begun: bytes) -> bytes:
        """Finish an exchange that is long or slow, writes to standard error, or fails."""
        answer = bytearray()
        self._append(answer, begun)
        waited_s = 0.0
        while True:
            checkpoint()
            start_ns = wall_clock.now_ns()
            ready = self._poll.poll(1 if unsent else POLL_MS)
            for descriptor, _ in ready:
                if descriptor == self._err:
                    self._read_stderr()
                elif self._read_available(answer):
                    if unsent:
                        self.fail("malformed", "answered before it had read the event")
                    self.is_ready = True
                    return bytes(answer[:-1])
            unsent = unsent and self._write(unsent)
            # The time for which chainsim itself was suspended doesn't count.
            waited_s += min(wall_clock.seconds_since(start_ns), 2 * POLL_MS / 1000)
            if not ready and self._process.poll() is not None:
                self._fail_on_exit()
            if waited_s > self._timeout_s:
                part = f" after writing {shown(bytes(answer))}" if answer else ""
                self.fail(
                    "hang",
                    f"gave no answer within {self._timeout_s:g} s{part}. Look for an endless "
                    "loop or a blocking call in its handling of this event. End each answer with "
                    f"a newline and flush it. If it is only slow, raise {TIMEOUT_VARIABLE}",
                )

    def repeats(self, transcript: Sequence[tuple[bytes, bytes]]) -> bool:
        """Test quickly whether the child answers each line of ``transcript`` as was recorded there.

        All lines are written without waiting for answers. False doesn't prove nondeterminism: the
        child may be slow, or unable to read several lines at once. It is unusable afterwards.
        """
        self.is_ready = False
        unsent = bytearray(b"".join(line + b"\n" for line, _ in transcript))
        expected = bytearray(b"".join(answer + b"\n" for _, answer in transcript))
        start_ns = wall_clock.now_ns()
        while expected and wall_clock.seconds_since(start_ns) < BULK_SILENCE_S:
            checkpoint()
            try:
                del unsent[: os.write(self._in, unsent)]
            except BlockingIOError:
                pass
            except OSError:
                return False
            wall_clock.sleep(BULK_PAUSE_S)
            self._read_stderr()
            if any(descriptor == self._out for descriptor, _ in self._poll.poll(0)):
                chunk = os.read(self._out, CHUNK_BYTES)
                if not chunk or not expected.startswith(chunk):
                    return False
                del expected[: len(chunk)]
                start_ns = wall_clock.now_ns()
        return not expected

    def decode[T](self, decoder: msgspec.json.Decoder[T], answer: bytes) -> T:
        """Decode and validate an answer."""
        try:
            return decoder.decode(answer)
        except (ValueError, RecursionError, msgspec.DecodeError) as error:
            reason = sanitise_text(str(error))[:SHOWN_BYTES]
            self.fail("malformed", f"wrote an invalid line: {reason}", f"answer: {shown(answer)}")

    def fail(self, kind: str, what: str, *details: str) -> NoReturn:
        """End the child, and raise ``ChildFailure`` with the last event and standard error."""
        self._read_stderr()
        self.close()
        stderr = (
            sanitise_text(self._stderr.decode(errors="replace")).rstrip().replace("\n", "\n    ")
        )
        lines = (f"event: {shown(self._line)}", *details, f"stderr: {stderr or '(empty)'}")
        head = f"The protocol {shell.quote(self.command)} {what}."
        raise ChildFailure(kind, "\n  ".join((head, *lines))) from None

    def take_stderr(self) -> str:
        """Return the child's standard error since the last call, cut to its end if long. It
        includes everything that the child wrote before its last answer."""
        self._read_stderr()
        count, self._new_stderr_bytes = self._new_stderr_bytes, 0
        text = self._stderr[-count:].decode(errors="replace") if count else ""
        return f"({count - STDERR_BYTES:,} bytes cut) {text}" if count > STDERR_BYTES else text

    def is_idle(self) -> bool:
        """Whether the child runs, and has written nothing since its last answer."""
        if not self.is_ready or self._process.poll() is not None:
            return False
        self._read_stderr()
        self._stderr, self._new_stderr_bytes = b"", 0
        return all(descriptor != self._out for descriptor, _ in self._poll.poll(0))

    def cpu_ns(self) -> int:
        """The CPU time that the child and its descendants have used, while it runs."""
        return process_tree_cpu_ns(self._process.pid) if self._end.alive else 0

    def close(self) -> None:
        """Kill the child and its process group."""
        self.is_ready = False
        self._end()

    def _write(self, data: bytes) -> bytes:
        """Write as much as the pipe takes; return the rest."""
        try:
            return data[os.write(self._in, data) :]
        except BlockingIOError:
            return data
        except OSError as error:
            if is_broken_pipe(error):
                self._fail_on_exit()
            raise

    def _read_available(self, answer: bytearray) -> bool:
        """Append the available output to ``answer``; True once the line is complete."""
        chunk = os.read(self._out, CHUNK_BYTES)
        if not chunk:
            self._fail_on_exit()
        return self._append(answer, chunk)

    def _append(self, answer: bytearray, chunk: bytes) -> bool:
        """Append ``chunk`` to ``answer`` and check it; return whether the line is complete."""
        answer += chunk
        if len(answer) > wire.MAX_LINE_BYTES:
            self.fail("oversized", f"wrote a line of more than {wire.MAX_LINE_BYTES:,} bytes")
        end = chunk.find(b"\n")
        if 0 <= end < len(chunk) - 1:
            what = "wrote several lines for one event. Write logs to standard error"
            self.fail("malformed", what, f"answer: {shown(bytes(answer))}")
        return end >= 0

    def _read_stderr(self) -> None:
        if self._end.alive:
            with suppress(BlockingIOError, KeyError):
                chunk = os.read(self._err, 1 << 20)
                self._stderr = (self._stderr + chunk)[-STDERR_BYTES:]
                self._new_stderr_bytes += len(chunk)
                if not chunk:
                    self._poll.unregister(self._err)

    def _fail_on_exit(self) -> NoReturn:
        try:
            code = self._process.wait(1)
        except subprocess.TimeoutExpired:
            self.fail("exit", "closed its standard input or output")
        self.fail("exit", f"exited with code {code}" if code >= 0 else f"died of signal {-code}")


def _start_process(command: str) -> tuple[subprocess.Popen[bytes], Callable[[], None]]:
    """Start the command without a shell. Also returns the function that ends it."""
    try:
        words = shell.split(command)
        if not words:
            raise ValueError("the command is empty")
        return start_tied_child(words)
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or error
        raise Refused(f"can't start the protocol {shell.quote(command)}: {reason}") from None
