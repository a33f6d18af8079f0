"""The result of verifying a stored chain, and the text that ``chainsim verify`` prints for it.

A chain is *intact* if its transactions and their results were checked, and no check failed. It is
*complete* if its votes could be checked in full too. Its *tip* is its last block. A *checkpoint*
is a quorum's signatures of the results up to some block. ``walk.py`` makes the checks.
"""

from collections.abc import Iterator
from enum import StrEnum
from textwrap import fill
from typing import Final

import msgspec

from chainsim.support.exit_codes import ExitCode
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.quantities import plural

_WIDTH: Final = 80
"""The number of columns at which the printed text wraps."""


class Unchecked(StrEnum):
    """A check that the stored data did not allow."""

    REQUESTS = "requests"
    EXECUTION = "execution"
    CHECKPOINTS = "checkpoints"
    CERTIFICATES = "certificates"
    VOTE_TYPE = "vote-type"
    EVIDENCE = "evidence"


_UNCHECKED: Final = {
    Unchecked.REQUESTS: "the content of the transactions, and their clients' signatures",
    Unchecked.EXECUTION: "that executing the transactions gives the stored results",
    Unchecked.CHECKPOINTS: "the validators' signatures of the results (checkpoints)",
    Unchecked.CERTIFICATES: "the votes, whose signed content only the protocol's own code knows",
    Unchecked.VOTE_TYPE: "that the stored type of vote decides a block in this protocol",
    Unchecked.EVIDENCE: "the blocks from the first EVIDENCE on, which needs the protocol's code",
}
"""For each check, its description in the printed list "Not checked"."""
_OF_VOTES: Final = frozenset({Unchecked.CERTIFICATES, Unchecked.VOTE_TYPE})
"""The checks that concern only who decided the blocks, and not what is in them."""


class Checked(msgspec.Struct):
    """Counts what a verification has checked."""

    blocks: int = 0
    executed_blocks: int = 0
    votes: int = 0
    validator_sets: int = 0
    """The number of validator sets under whose keys votes were verified."""
    requests: int = 0
    """The requests whose signatures were verified."""
    checkpoints: int = 0
    signed_height: int = 0
    """The last block whose results a checkpoint signs."""


class Problem(msgspec.Struct, frozen=True):
    """The first thing that is wrong with a chain."""

    height: int | None
    """The block concerned; None if the problem concerns no single block."""
    message: str


class Verification(msgspec.Struct, frozen=True, kw_only=True):
    """The verdict on a stored chain. It is true if the chain is intact, and prints as text."""

    problem: Problem | None = None
    """The first thing that is wrong, with its ``height`` and a ``message``, whose amounts are in
    minor units."""
    chain: str = ""
    """The hash of the genesis."""
    height: int = 0
    """The height of the last block that passed."""
    tip: str = ""
    """The hash of that block."""
    state_root: str = ""
    """The state root of that block."""
    checked: Checked = msgspec.field(default_factory=Checked)
    """The counts of what was checked, such as ``blocks``, ``votes`` and ``requests``."""
    unchecked: tuple[Unchecked, ...] = ()
    """The checks that the stored data did not allow."""
    protocol: str = ""
    """The consensus protocol."""
    signatures: str = ""
    """The name of the signature scheme."""
    seeded_keys: bool = False
    """Whether the keys derive from the seed."""
    trusted_genesis: bool = False
    """Whether the genesis came from the user, and not only from the folder."""
    fork: str | None = None
    """A description of the fork that the run recorded."""
    notes: tuple[str, ...] = ()
    """Sentences on what the verdict means for this kind of folder."""

    @property
    def intact(self) -> bool:
        """Whether the transactions and their results were checked, and no check failed."""
        return self.problem is None and _OF_VOTES.issuperset(self.unchecked)

    @property
    def complete(self) -> bool:
        """Whether the chain is intact, and its data allowed every check of its protocol."""
        return self.intact and not self.unchecked

    @property
    def signed(self) -> bool:
        """Whether verified votes back the order of the blocks."""
        return self.checked.votes > 0

    @property
    def exit_code(self) -> ExitCode:
        """The exit code of ``chainsim verify``: 0 if the chain is intact, 1 if it has a problem,
        and 2 if its data don't allow the checks."""
        if self.problem is not None:
            return ExitCode.EXPECTATION
        return ExitCode.OK if self.intact else ExitCode.USAGE

    def as_json(self) -> dict[str, object]:
        """The fields that ``verify --json`` prints."""
        names = ("intact", "complete", "signed", "exit_code", *self.__struct_fields__)
        return {name: getattr(self, name) for name in names}

    def __bool__(self) -> bool:
        return self.intact

    def __repr__(self) -> str:
        if self.problem is not None:
            return "\n".join(_failure_paragraphs(self, self.problem))
        return "\n".join(_passed(self) if self.intact else _unverified_paragraphs(self))


def _failure_paragraphs(result: Verification, problem: Problem) -> Iterator[str]:
    """Yields the paragraphs of the report on a chain that failed."""
    yield wrap_paragraph(f"✗ The chain fails verification: {problem.message}.")
    if result.height and problem.height == result.height + 1:
        yield f"The last block that passed is block {result.height:,} ({result.tip[:8]})."
    yield from map(wrap_paragraph, _remarks(result))


def _unverified_paragraphs(result: Verification) -> Iterator[str]:
    """Yields the paragraphs of the report on a chain whose results can't be checked."""
    yield "The chain can't be verified: its transactions and results may be false."
    yield from _unchecked_list(result)
    yield from map(wrap_paragraph, _remarks(result))


def _unchecked_list(result: Verification) -> Iterator[str]:
    yield "Not checked:"
    yield from (wrap_paragraph(_UNCHECKED[check], "  - ") for check in result.unchecked)


def _passed(result: Verification) -> Iterator[str]:
    """Yields the paragraphs of the report on an intact chain; the headline comes first."""
    chain, extent = f"Chain {result.chain[:8]}", f"up to block {result.height:,}"
    if not result.height:
        yield f"{chain} has no blocks, so only its genesis and balances were checked."
    elif not result.complete:
        yield "Only a partial check: the validators may not have decided these blocks."
        yield f"{chain} passes the checks that its data allows, {extent}."
    elif not result.signed:
        yield f"{chain} is consistent {extent}, but its blocks are unsigned."
    elif result.fork:
        yield f"{chain} forked. The stored branch is intact {extent}."
    else:
        yield f"✓ {chain} is intact {extent}."
    if result.height:
        yield from (wrap_paragraph(text, f"  {label:<10}") for label, text in _facts(result))
    if result.unchecked:
        yield from _unchecked_list(result)
    yield from map(wrap_paragraph, (*_remarks(result), *_unproven_caveats(result)))


def _facts(result: Verification) -> Iterator[tuple[str, str]]:
    """Yields (label, text) for each thing that was verified."""
    checked = result.checked
    yield "tip", result.tip
    links = f"{plural(checked.blocks, 'block')} linked by hash"
    if result.signed:
        sets = plural(checked.validator_sets, "validator set")
        yield "order", f"{links}, {plural(checked.votes, 'valid vote')} of {sets}"
    else:
        yield "order", links
    yield "requests", f"{checked.requests:,} with valid signatures"
    yield "results", "executed again, with equal receipts, postings and balances"
    if checked.checkpoints:
        yield "", f"the validators signed the results up to block {checked.signed_height:,}"


def _remarks(result: Verification) -> Iterator[str]:
    if result.fork:
        yield result.fork
    yield from result.notes


def _unproven_caveats(result: Verification) -> Iterator[str]:
    """Yields a sentence for each thing that the verification can't prove."""
    if result.height and not result.signed and Unchecked.CERTIFICATES not in result.unchecked:
        yield (
            f"The protocol {result.protocol} shows no signed votes, so nothing proves that the "
            "validators chose these blocks."
        )
    if result.seeded_keys:
        yield "Simulated keys derive from the seed, so this finds damage, but not forgery."
    elif not result.trusted_genesis:
        yield "The validators' keys come from this folder; give your own copy with --genesis."
    if result.signatures == "fast":
        yield 'The signatures are "fast": keyed hashes, whose secrets are in the folder.'
    yield "A removed tail or another branch can't be seen: compare the tip with a peer's."


def wrap_paragraph(text: str, label: str = "") -> str:
    """Wraps untrusted text, with a ``label`` before its first line."""
    return fill(
        sanitise_line(text),
        _WIDTH,
        initial_indent=label,
        subsequent_indent=" " * len(label),
        break_long_words=False,
        break_on_hyphens=False,
    )
