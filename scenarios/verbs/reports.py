"""Knows when the vaults of a scenario report their stock.

Commodity tokens are backed by goods in a vault. By default, a vault has whatever the plan needs:
the action ``issue`` and the ``commodity`` workload have it *attest* (certify) the goods that they
mint. But a scenario may state the real stock in a *report*: the action (*verb*) ``attest``, or a
scripted VAULT_REPORT. After that, such an attestation would cover up a shortfall. So from then on,
both only have the vault confirm what is left of the reported stock.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import Final, NamedTuple

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import OK
from scenarios.verbs.governance import Governance
from scenarios.verbs.names import Names
from scenarios.verbs.parts import authority
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError
from scenarios.verbs.surroundings import Surroundings


class PlannedReport(NamedTuple):
    """An ``attest``, or a script's VAULT_REPORT, that is meant to succeed."""

    at_us: int
    vault: str
    series: str


class Reports:
    """Collects the vault reports of scripts and of verbs, including verbs yet to be planned."""

    def __init__(self, surroundings: Surroundings, names: Names, governance: Governance) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self._governance: Final = governance
        self._of_verbs: Final[list[PlannedReport]] = []

    def note(self, verb: Verb, at_us: int) -> None:
        """Take account of an ``attest`` that is due at ``at_us``. Raises ``VerbError``."""
        if verb.expect_code in (None, "", OK, ANY_CODE):
            series = self._names.money(verb.subject, "attest").asset
            at_us = max(at_us, self._surroundings.first_issue_us)
            self._of_verbs.append(
                PlannedReport(at_us, authority(self._names, verb, "vault"), series)
            )

    def foresee(self, verbs: Iterable[Verb]) -> None:
        """Take account of the reports of a workload that is planned later."""
        at_us = 0
        for verb in verbs:
            if verb.at is not None:  # A verb without a time follows the one above it.
                at_us = verb.at
            if verb.attest and self._surroundings.days.has_days:
                with suppress(VerbError):  # The verb's own workload reports it.
                    self.note(verb, at_us)

    def latest(self, series: str, at_us: int) -> PlannedReport | None:
        """The last report of a series up to a time. One that the ledger must refuse, for its sender
        or under older rules, doesn't count."""
        reports = list(self._of_verbs)
        for sent_us, sender, body, *_ in self._surroundings.scripted_reports:
            if (
                isinstance(body, tx.VaultReport)
                and self._governance.rules_before(sent_us) >= body.SINCE
            ):
                reports.append(PlannedReport(sent_us, sender, body.series))
        for report in sorted(reports, reverse=True):
            is_valid = self._names.roles.get(report.vault) == "vault"
            if is_valid and report.series == series and report.at_us <= at_us:
                return report
        return None
