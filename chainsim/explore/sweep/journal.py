"""The journal of a sweep: a file of its finished work, from which it can be resumed.

A sweep (``chainsim explore``) runs one *base* scenario under many seeds, in *chunks* of consecutive
seeds. The journal has a header, and then one line for each finished chunk. With ``--resume``, the
sweep skips the chunks in its journal. Without it, the sweep runs them again, and clears the journal
only if a new result contradicts a saved one.

A resumed sweep may have to discard the saved results, for example because the user's code changed.
It then copies their failures into the new header, so that a failure is never forgotten until its
seed has been run again. The same goes for a journal of an earlier release, whose digest of the job
differs because that release wrote scenarios differently.
"""

from hashlib import sha256
from pathlib import Path
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from chainsim._version import __version__
from chainsim.explore.sweep.chunks import CHUNK, Chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal_file import NAME, JournalFile
from chainsim.explore.sweep.outcome import Outcome
from chainsim.explore.sweep.recorded_failures import load_recorded, saved_scenario
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.support.exit_codes import Refused
from chainsim.users_protocols.external import hash_seed
from chainsim.users_protocols.external.protocol_code import UNKNOWN, joint_digest
from consensus.declaring.lookup import without_users_code
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario
from scenarios.user_code.users_code import users_code


class WrongJournal(Refused):
    """The journal belongs to another sweep, or can't be read or written."""


class Header(msgspec.Struct, frozen=True, kw_only=True):
    """Identifies the sweep that wrote a journal; resuming requires an equal job and chunk size."""

    version: str
    job: str
    """Digest of base scenario, strategy, model and mutant."""
    chunk: int
    code: str = ""
    """The ``joint_digest`` of the user's code."""
    hash_seed: int | None = None
    """The fixed ``PYTHONHASHSEED`` on which the results may depend."""
    failures: tuple[Outcome, ...] = ()
    """The failures from discarded results whose seeds have yet to be run again."""


def base_text(base: Scenario) -> str:
    """Return the scenario as TOML without its ``[explore]`` table, to identify it in a journal."""
    # Older journals lack the two fields that the loader fills in.
    consensus = replace(base.consensus, stated_timeouts=None)
    base = replace(base, consensus=consensus, expect=replace(base.expect, states_recovery=None))
    return resolved_toml(replace(base, explore=None, warnings=None))


def job_digest(job: Job) -> str:
    """A digest of everything that influences the result of a seed, apart from the version."""
    # A search that learns from its results depends on the seed at which it began.
    origin = job.origin if job.goal or STRATEGIES[job.strategy].feedback else None
    # The last place was that of a removed option. It stays so that existing journals still match.
    options = (job.stop_on_failure, job.mutant, job.digests, job.further, False)
    parts = (base_text(job.base), job.strategy, job.model, job.goal, origin, *options)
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
            code=self.code,
            hash_seed=hash_seed.of(job.base.consensus.protocol),
        )
        self.is_new: Final = not self.path.exists()
        self.changed: Literal["", "program", "release", "hash-seed"] = ""
        """The reason why the saved results can't be used: the user's code or the hash seed has
        changed, or only an earlier release has a journal of this base. Empty if there is none."""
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
            elif resume:
                self._take_failures_of_earlier_releases()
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
        self._file.append(Line(count=count, chunk=chunk, version=__version__))

    def _note_failures(self, chunk: Chunk, version: str) -> None:
        """Replace the saved failures of a chunk's seeds with those that ``version`` found in it."""
        if not self._resumes:
            return
        for seed in range(chunk.first, chunk.first + chunk.runs):
            self._failures.pop(seed, None)
        for failure in chunk.outcomes:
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

    def _read(self, header: Header | None) -> None:
        """Load the saved chunks and failures, as far as they are still valid for this sweep."""
        if header is None:
            raise WrongJournal(f"{self.path} isn't the journal of a sweep")
        self.version = header.version
        if (header.job, header.chunk) != (self._header.job, self._header.chunk):
            raise WrongJournal(f"{self.path} belongs to another sweep: scenario or settings differ")
        if self.code == UNKNOWN or header.code != self.code:
            self.changed = "program"
        elif header.hash_seed not in (None, self._header.hash_seed):
            self.changed = "hash-seed"
        for count, chunk in self._read_chunks(self._file, header):
            # With a user's code, failures are always run again: the bug may have been fixed in a
            # file that the digest doesn't cover.
            if not (self.changed or (self.code and chunk.failures)):
                self._done[chunk.first, count] = chunk

    def _read_chunks(self, file: JournalFile, header: Header) -> list[tuple[int, Chunk]]:
        """Note the failures in a journal, and return its chunks with their numbers of seeds."""
        self._failures.update((failure.seed, failure) for failure in header.failures)
        chunks = []
        for line in file.entries(Line):
            version = line.version or header.version
            chunk = line.chunk if version == __version__ else self._of_release(line.chunk, version)
            self._note_failures(chunk, version)
            chunks.append((line.count, chunk))
        return chunks

    def _take_failures_of_earlier_releases(self) -> None:
        """Keep the failures that other releases found with this base, strategy and protocol. Their
        journals can't show whether the other settings were the same, so their passes are lost."""
        kept: dict[int, Outcome] = {}
        for folder in similar_sweep_folders(self.path.parent.parent, self._job):
            file = JournalFile(folder)
            header = file.header(Header)
            if header is None or header.version == __version__:
                continue
            self.changed, self.version = "release", header.version
            self._failures.clear()  # or else a pass in this journal would erase another's failure
            self._read_chunks(file, header)
            kept |= {seed: item for seed, item in self._failures.items() if self._may_concern(item)}
        self._failures.clear()
        self._failures.update(kept)

    def _may_concern(self, failure: Outcome) -> bool:
        """Whether a failure is of this sweep's protocol, or lacks the scenario that would tell."""
        with without_users_code(()):  # The journal may be that of another protocol.
            scenario = load_recorded(failure.scenario, failure.recorded_by)
        return scenario is None or scenario.consensus.protocol == self._job.base.consensus.protocol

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
    version: str = ""
    """The version of chainsim that wrote the line; empty up to 0.16.0."""


def resumable_job(runs: Path, job: Job) -> Job:
    """Return the form of ``job`` that has a journal to resume: itself, or else the job without
    its optional checks."""
    forms = (job, replace(job, further=()))
    begun = (form for form in forms if (folder_of(runs, form) / NAME).exists())
    return next(begun, job)


def folder_of(runs: Path, job: Job) -> Path:
    """The folder of a sweep's journal; hidden, because it isn't a run."""
    return runs / f"{_stem(job)}-{job_digest(job)[:8]}"


def similar_sweep_folders(runs: Path, job: Job) -> list[Path]:
    """The folders of other sweeps with the same strategy and name of the base."""
    own_folder = folder_of(runs, job)
    return sorted(folder for folder in runs.glob(f"{_stem(job)}-{'?' * 8}") if folder != own_folder)


def _stem(job: Job) -> str:
    return f".explore-{job.base.name}-{job.strategy}"
