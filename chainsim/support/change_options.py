"""The command line's options that change a scenario: their names, and ``Changes`` as such text."""

from typing import Final

from scenarios.support import shell
from scenarios.syntax.changes import Changes, Wording
from scenarios.syntax.overrides import quote_override

OPTIONS: Final = Wording("--validators", "--fault", "--limit", "--rate", "--duration", "--stage")


def as_options(changes: Changes) -> list[str]:
    """The options of ``chainsim run`` that make these changes, each with its quoted value."""
    given = [
        (OPTIONS.rate, changes.load.rate),
        (OPTIONS.duration, changes.load.duration),
        *((OPTIONS.stage, stage) for stage in changes.load.stages),
        (OPTIONS.validators, changes.validators),
        *((OPTIONS.fault, line) for line in changes.faults),
        *((OPTIONS.limit, limit) for limit in changes.limits),
    ]
    options = [shell.join((name, str(value))) for name, value in given if value is not None]
    return options + [f"--set {quote_override(it.text)}" for it in changes.all_settings()]
