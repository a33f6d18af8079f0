"""The journal of a sweep: a file of its finished work, from which it can be resumed.

A sweep (``chainsim explore``) runs one *base* scenario under many seeds, in *chunks* of consecutive
seeds. The journal has a header, and then one line for each finished chunk. With ``--resume``, the
sweep skips the chunks in its journal. Without it, the sweep runs them again, and clears the journal
only if a new result contradicts a saved one.

A resumed sweep may have to discard the saved results, for example because the user's code changed.
It then copies their failures into the new header, so that a failure is never forgotten until its
seed has been run again.
"""

from __future__ import annotations

from hashlib import sha256
from pathlib import Path
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from chainsim import __version__
from chainsim.explore.generate.model import FaultModel, former_sizes
from chainsim.explore.sweep.chunks import CHUNK, Chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal_file import NAME, JournalFile
from chainsim.explore.sweep.outcome import Outcome
from chainsim.explore.sweep.recorded_failures import saved_scenario
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.support.exit_codes import Refused
from chainsim.users_protocols.external import hash_seed
from chainsim.users_protocols.external.protocol_code import UNKNOWN, joint_digest, program_digest
from scenarios.derived_facts import is_long_run
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario
from scenarios.user_code.users_code import users_code

FORMAT: Final = 2
"""The format version of a line. A chunk of version 1 is run again if it has failures, because that
version stored at most four, and counted a missed ``expect.within`` as one. It is also run again if
it has a single seed, because it lacks that run's digest."""
_HASHED_NAMES: Final = {
    "min_faults": "least",
    "max_faults": "most",
    "byzantine": "hostile",
    "fsyncs": "fsyncs_us",
    "faults_before": "begin_us",
    "slow_network": "slow",
    "steady_traffic": "steady",
}
"""A field of ``FaultModel`` -> its name in release 0.1.0, under which it is hashed."""


class WrongJournal(Refused):
    """The journal belongs to another sweep, or can't be read or written."""


class Header(msgspec.Struct, frozen=True, kw_only=True):
    """Identifies the sweep that wrote a journal; resuming requires an equal job and chunk size."""

    version: str
    job: str
    """Digest of base scenario, strategy, model and mutant."""
    chunk: int
    program: str = ""
    """The ``program_digest`` of the protocol; empty in the journals of releases up to 0.4.0."""
    schema: int = 0
    """The schema of the base, which ``job`` leaves out; 0 in the journals up to 0.6.0."""
    code: str = ""
    """The ``joint_digest`` of the user's code; empty in the journals up to 0.9.0."""
    hash_seed: int | None = None
    """The fixed ``PYTHONHASHSEED`` on which the results may depend."""
    failures: tuple[Outcome, ...] = ()
    """The failures from discarded results whose seeds have yet to be run again."""


def base_text(base: Scenario) -> str:
    """Return the scenario as TOML without its ``[explore]`` table, to identify it in a journal."""
    # Earlier releases hashed the text without the schema (the version of the scenario format). To
    # keep their digests, it is fixed at 1 here, and the real one goes into the header.
    text = resolved_toml(replace(base, explore=None, schema=1, warnings=None))
    return text.replace("\nper_usd = 0\n", "\n")  # once loaded, that is the same as no rate


def hashed(model: FaultModel) -> dict[str, object]:
    """Convert a fault model to the dict that is hashed to identify a sweep's journal. It uses the
    field names of release 0.1.0 and omits unset fields, so that old journals still match."""
    values = msgspec.structs.asdict(model)
    del values["policies"]  # These are not faults, and old journals were hashed without them.
    return {
        _HASHED_NAMES.get(name, name): value for name, value in values.items() if value is not None
    }


def job_digest(job: Job) -> str:
    """A digest of everything that influences the result of a seed, apart from the version."""
    parts = [base_text(job.base), job.strategy, hashed(job.model), job.stop_on_failure, job.mutant]
    # The other settings count only if they are set, so that older journals keep their digests.
    if STRATEGIES[job.strategy].feedback and not job.goal:
        parts.append(job.origin)
    if job.digests:
        parts.append("twice")
    if job.further:
        parts.append(job.further)
    if job.fail_late:
        parts.append("fail-late")
    if job.goal:
        parts += (job.goal, job.origin)
        # Releases up to 0.10.0 drew other attacks for long scenarios, so don't match their
        # journals.
        if is_long_run(job.base):
            parts.append("around the business")
    return sha256(msgspec.json.encode(parts)).hexdigest()


class Journal:
    """An append-only file of finished chunks, for resuming a sweep. Raises ``WrongJournal``."""

    def __init__(self, folder: Path, job: Job, *, resume: bool) -> None:
        self.path: Final = folder / NAME
        self.code: Final = joint_digest(users_code(job.base, job.model.behaviours))
        """The digest of the user's protocol, behaviours and checks; empty if there are none."""
        self._header: Final = Header(
            version=__version__,
            job=job_digest(job),
            chunk=CHUNK,
            program=program_digest(job.base.consensus.protocol),
            schema=job.base.schema,
            code=self.code,
            hash_seed=hash_seed.of(job.base.consensus.protocol),
        )
        self.is_new: Final = not self.path.exists()
        self.changed: Literal["", "program", "schema", "hash-seed"] = ""
        """The reason why the saved results can't be used: the user's code, the scenario's schema or
        the hash seed has changed since the journal was begun. Empty if nothing has."""
        self.version = __version__
        """The version of chainsim that began the journal."""
        self._job: Final = job
        self._resumes: Final = resume
        self._done: dict[tuple[int, int], Chunk] = {}
        """(first seed, number of seeds) -> the saved result of that chunk."""
        self._failures: Final[dict[int, Outcome]] = {}
        """Seed -> its saved failure; filled only if the sweep is resumed."""
        try:
            self._file: Final = JournalFile(folder)
            saved = self._file.header(Header)
            if not self.is_new and (resume or saved == self._header):
                self._read(saved)
            if self._done:
                self._file.resume()
            else:
                self._clear()
        except OSError as error:
            raise WrongJournal(f"can't use {self.path}: {error.strerror}") from error

    def done(self, first: int, count: int) -> Chunk | None:
        """The saved result of the chunk of ``count`` seeds from ``first``, if any."""
        return self._done.get((first, count)) if self._resumes else None

    def failures(self, first: int, last: int) -> tuple[Outcome, ...]:
        """The saved failures of the seeds ``first`` to ``last - 1``, which must not get lost."""
        seeds = sorted(seed for seed in self._failures if first <= seed < last)
        return tuple(self._failures[seed] for seed in seeds)

    def has_results(self, first: int, last: int) -> bool:
        """Whether a sweep of the seeds ``first`` to ``last - 1`` can use any saved result. It can
        use that of a single seed, or of a chunk with exactly the bounds of one of its own
        chunks."""
        if not self._resumes:
            return False
        for start, count in self._done:
            boundary = start - start % CHUNK
            bounds = max(first, boundary), min(last, boundary + CHUNK)
            if (start, start + count) == bounds or (count == 1 and first <= start < last):
                return True
        return False

    def add(self, chunk: Chunk, count: int) -> None:
        """Append and flush the result of a chunk of ``count`` seeds, unless it is saved."""
        self._note_failures(chunk, __version__)
        if saved := self._done.get((chunk.first, count)):
            if (saved.digest, saved.failing) == (chunk.digest, chunk.failing):
                return
            self._clear()  # The result differs, so code has changed that no digest covers.
        elif any(map(self._has_passed, chunk.failing)):  # It contradicts a chunk of another size.
            self._clear()
        self._file.append(Line(count=count, chunk=chunk, format=FORMAT, version=__version__))

    def _note_failures(self, chunk: Chunk, version: str) -> None:
        """Replace the saved failures of a chunk's seeds with those that ``version`` found in it."""
        if not self._resumes:
            return
        for seed in range(chunk.first, chunk.first + chunk.runs):
            self._failures.pop(seed, None)
        for failure in map(self._job.counted, chunk.outcomes):
            if failure.found:
                self._failures[failure.seed] = replace(
                    failure, recorded_by=failure.recorded_by or version
                )

    def _has_passed(self, seed: int) -> bool:
        """Whether a saved chunk says that this seed ran without a failure."""
        saved = self._done.values()
        return any(
            0 <= seed - chunk.first < chunk.runs and seed not in chunk.failing for chunk in saved
        )

    def close(self) -> None:
        self._file.close()

    def _clear(self) -> None:
        self._done.clear()
        self._file.restart(replace(self._header, failures=tuple(self._failures.values())))

    def _has_same_code(self, saved: Header) -> bool:
        if self.code == UNKNOWN:
            return False
        if saved.code:
            return saved.code == self.code
        return saved.program in ("", self._header.program)  # Older journals have no ``code``.

    def _read(self, header: Header | None) -> None:
        """Load the saved chunks and failures, as far as they are still valid for this sweep."""
        if header is None:
            raise WrongJournal(f"{self.path} isn't the journal of a sweep")
        self.version = header.version
        if (header.job, header.chunk) != (self._header.job, self._header.chunk):
            raise WrongJournal(f"{self.path} belongs to another sweep: scenario or settings differ")
        if not self._has_same_code(header):
            self.changed = "program"
        elif header.schema and header.schema != self._header.schema:
            self.changed = "schema"
        elif header.hash_seed not in (None, self._header.hash_seed):
            self.changed = "hash-seed"
        if header.schema and header.schema != self._header.schema:
            return  # the failures are those of a scenario with another meaning
        self._failures.update((failure.seed, failure) for failure in header.failures)
        for line in self._file.entries(Line):
            version = line.version or header.version
            chunk = line.chunk if version == __version__ else self._of_release(line.chunk, version)
            self._note_failures(chunk, version)
            # With a user's code, failures are always run again: the bug may have been fixed in a
            # file that the digest doesn't cover.
            if self.changed or (self.code and chunk.failures):
                continue
            if line.format == FORMAT or (line.count > 1 and not chunk.failures):
                self._done[chunk.first, line.count] = chunk

    def _of_release(self, chunk: Chunk, version: str) -> Chunk:
        """Prepare a chunk that another release of chainsim wrote: tag each failure with that
        ``version``, and attach the failing scenario that it saved."""
        runs = self.path.parent.parent
        failures = []
        for failure in chunk.outcomes:
            toml = failure.scenario or saved_scenario(runs, self._job, failure)
            failures.append(
                replace(failure, scenario=toml, recorded_by=failure.recorded_by or version)
            )
        return replace(chunk, outcomes=tuple(failures))


class Line(msgspec.Struct, frozen=True):
    """A journal entry: a finished chunk and the number of seeds requested for it."""

    count: int
    chunk: Chunk
    format: int = 1
    version: str = ""
    """The version of chainsim that wrote the line; empty up to 0.16.0."""


def resumable_job(runs: Path, job: Job, *, any_checks: bool = True, any_sizes: bool = True) -> Job:
    """Return the variant of ``job`` that has a journal to resume, or else ``job`` itself.

    The sweep may have been begun without the optional checks, or with the committee sizes that an
    earlier release chose. ``any_checks`` and ``any_sizes`` permit these variants; they are False if
    the user has specified the checks or the sizes.
    """
    former = replace(job.model, sizes=former_sizes(job.base, job.model.sizes))
    # Up to 0.7.0, some built-in scenarios lacked ``expect.beside``, so also try without it. That is
    # safe unless the job has a goal (``--worst``), the only case in which the setting is used.
    expect = replace(job.base.expect, beside=None)
    uncompared = job.base if job.goal else replace(job.base, expect=expect)
    candidates = (
        replace(job, base=base, model=model, further=further)
        for base in (job.base, uncompared)
        for model in (job.model, former if any_sizes else job.model)
        for further in (job.further, () if any_checks else job.further)
    )
    return next(
        (candidate for candidate in candidates if (folder_of(runs, candidate) / NAME).exists()), job
    )


def folder_of(runs: Path, job: Job) -> Path:
    """The folder of a sweep's journal; hidden, because it isn't a run."""
    return runs / f"{_stem(job)}-{job_digest(job)[:8]}"


def similar_sweep_folders(runs: Path, job: Job) -> list[Path]:
    """The folders of other sweeps with the same strategy and name of the base."""
    own_folder = folder_of(runs, job)
    return sorted(folder for folder in runs.glob(f"{_stem(job)}-{'?' * 8}") if folder != own_folder)


def _stem(job: Job) -> str:
    return f".explore-{job.base.name}-{job.strategy}"
