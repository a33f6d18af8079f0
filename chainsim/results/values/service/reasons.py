"""The reason why the network was down or slow in some period, as a value and in words.

``Reason("term-lost", nodes=("v1",))`` reads "v1 lost its term" (as a Raft leader). Code that needs
the reason reads the fields. Only runs of old releases, which stored just the text, must be parsed.
"""

import re
from typing import Final, Literal

import msgspec

from chainsim.results.values.service.triggers import Trigger
from chainsim.support.text.names import names
from chainsim.support.text.quantities import long_duration, plural, seconds
from chainsim.trace.inability import Inability

Kind = Literal[
    "none", "validators-out", "links-cut", "leader-out", "leader-abandoned", "term-lost",
    "first-election", "elections", "recovering", "rounds-apart", "next-round", "reconnecting",
    "clients-cut-off", "messages-lost", "day-not-opened", "empty-blocks", "queue-stuck",
    "unexplained", "unanswered", "queue-full", "blocks-full", "windows-full", "untraced",
    "unrecorded", "recorded", "doubled-timeout", "leaders-out",
]  # fmt: skip
EpochChange = Literal["", "validators", "settings"]
TEMPLATES: Final[dict[Kind, str]] = {
    "links-cut": "links between validators [are|were] cut",
    "leaders-out": "no other validator [may|could] lead",
    "leader-abandoned": "validators [give|gave] up on {nodes}",
    "term-lost": "{nodes} lost its term",
    "first-election": "first election",
    "recovering": "requests [are|were] sent again and validators [catch|caught] up",
    "rounds-apart": (
        "validators [wait|waited] for their round timers to bring them into one round"
    ),
    "next-round": (
        "validators [wait|waited] for the next round, as lost messages [are|were] not sent again"
    ),
    "doubled-timeout": (
        "validators [wait|waited] for a time-out that [has|had] doubled to {timeout}"
    ),
    "reconnecting": "connections [recover|recovered] after a fault",
    "clients-cut-off": "all clients [are|were] cut off from validators that they [need|needed]",
    "messages-lost": "no {subject} message [reaches|reached] a quorum",
    "day-not-opened": "the business day {subject} was not opened on time",
    "empty-blocks": "only empty blocks [are|were] decided",
    "queue-stuck": "the {subject} of {nodes} [is|was] saturated",
    "unexplained": "a quorum [is|was] up, but no request [becomes|became] final",
    "unanswered": "no request [becomes|became] final",
    "queue-full": "the {subject} of {nodes}",
    "blocks-full": "blocks [are|were] full (consensus.{subject})",
    "windows-full": "clients' windows [are|were] full (genesis.policies.request_window)",
    "untraced": "no trace of {nodes}",
    "unrecorded": "no trace of a request of {subject}",
}
"""The wording of each kind, with verbs as ``[present|past]``. A kind without a template is
described only by the reason's ``states`` and ``elections``."""
_VERB: Final = re.compile(r"\[(\w+)\|(\w+)\]")
_RECORDED: Final[dict[str, Kind]] = {
    "first election": "first-election",
    "requests are sent again and validators catch up": "recovering",
    "validators wait for their round timers to bring them into one round": "rounds-apart",
    "validators wait for the next round, as lost messages are not sent again": "next-round",
    "clients' windows are full (genesis.policies.request_window)": "windows-full",
}
"""Maps the texts that releases up to 0.6.0 stored to kinds. They must match exactly as stored."""


class Reason(msgspec.Struct, frozen=True, omit_defaults=True):
    """Why the service was in some state."""

    kind: Kind = "none"
    nodes: tuple[str, ...] = ()
    faults: tuple[int, ...] = ()
    """The indexes of the faults that were active in the period, on ``nodes`` if there are any."""
    states: tuple[str, ...] = ()
    """For validators that can't take part: the state of each of ``nodes``, such as ``down``."""
    subject: str = ""
    """The resource, setting, party, message type or date that the kind refers to."""
    elections: int = 0
    """The number of elections that failed during a change of leader."""
    outlasted_us: int = 0
    """If a change of leader was slow because a quorum's fsyncs took longer than the leader's
    time-out: that time-out."""
    cut_by: tuple[int, ...] = ()
    """The indexes of the faults that made service impossible by blocking links, even if no message
    was sent over these links in the period."""
    ended_by: Trigger | None = None
    """The repair, restart or switch to a standby site that made service possible again, if any."""
    timeout_us: int = 0
    """If validators could serve again, but waited for a time-out that had doubled: its length."""
    cap: str = ""
    """The name of an unused setting that would have kept ``timeout_us`` shorter, as advice."""
    handed_by: EpochChange = ""
    """Set if a change of these left the lead to ``nodes`` when they were already out."""

    def __str__(self) -> str:
        return self.worded("; ")

    def worded(self, separator: str, *, is_over: bool = False) -> str:
        """The reason as clauses, in the past tense if it ``is_over``."""
        one, several = ("was", "were") if is_over else ("is", "are")
        timeout = long_duration(self.timeout_us)
        groups: dict[str, list[str]] = {}
        for node, state in zip(self.nodes, self.states, strict=False):
            groups.setdefault(state, []).append(node)
        parts = [
            f"{names(ids)} {several if len(ids) > 1 else one} {how}" for how, ids in groups.items()
        ]
        # Leave out "links were cut" if the nodes' states already say that they were cut off.
        if self.kind != "links-cut" or Inability.CUT_OFF.words not in groups:
            template = _VERB.sub(r"\2" if is_over else r"\1", TEMPLATES.get(self.kind, ""))
            nodes = names(self.nodes)
            parts.append(template.format(nodes=nodes, subject=self.subject, timeout=timeout))
        text = separator.join(filter(None, parts))
        if self.handed_by:
            text += f", after a change of the {self.handed_by} gave the lead to {names(self.nodes)}"
        if self.elections:
            failed = f"{plural(self.elections, 'election')} failed"
            leaderless = f"{plural(self.elections, 'term')} passed without an honest leader"
            if text:
                text += ", and "
            text += failed if self.outlasted_us else leaderless
        if self.outlasted_us:
            text += " because" if self.elections else " while"
            text += f" fsyncs outlast the time-out of {seconds(self.outlasted_us)}"
        if self.timeout_us and self.kind != "doubled-timeout":
            text += f", and the time-out {'had' if is_over else 'has'} doubled to {timeout}"
        if self.cap:
            text += f", which {self.cap.rpartition('.')[2]} would cap"
        return text


NO_REASON: Final = Reason()


def recorded_reason(cause: str) -> Reason:
    """The reason for a period of a stored run that has only the text of its cause."""
    if cause.startswith("first election") and cause not in _RECORDED:
        # Longer texts went on to report failed elections or slow disks.
        return Reason("first-election", elections=1)
    return Reason(_RECORDED.get(cause, "recorded"))
