"""Describes the effect of an unsafe quorum, for a run's summary.

A scenario can set ``consensus.quorum`` lower than the protocol needs for safety. The certificates
of its blocks are then *short*: they have too few votes, whether or not the chain forks.
"""

from collections.abc import Iterator

from chainsim.results.values.summary import RunSummary


def has_only_short_certificates(summary: RunSummary) -> bool:
    """Whether too few votes decided blocks, and all honest validators agreed nevertheless."""
    failed = {check.name for check in summary.checks if not check.ok}
    has_forked = summary.fork or "agreement" in failed
    return bool(summary.unsafe_quorum) and "chain-integrity" in failed and not has_forked


def quorum_verdict(summary: RunSummary) -> Iterator[str]:
    """Yields the phrase on an unsafe quorum for the summary's last line, if the run has one."""
    if unsafe := summary.unsafe_quorum:
        effect = ": the certificates are too short, but nothing forked"
        yield unsafe.blame + (effect if has_only_short_certificates(summary) else "")


def quorum_alarm(summary: RunSummary) -> Iterator[str]:
    """Yields the explanation of an unsafe quorum, unless the text on a fork already has it."""
    if summary.unsafe_quorum and not (summary.fork and summary.fork.unsafe_quorum):
        yield summary.unsafe_quorum.explanation
