"""The command line's options that change a scenario: their names, and ``Changes`` as such text."""

from typing import Final

from msgspec.structs import replace

from scenarios.support import shell
from scenarios.syntax.changes import Changes, Wording
from scenarios.syntax.overrides import quote_override

OPTIONS: Final = Wording(
    **{name: f"--{name}" for name in Wording.__struct_fields__ if name != "setting"}
)


def as_options(changes: Changes) -> list[str]:
    """The options of ``chainsim run`` that make these changes, each with its quoted value."""
    return [
        f"{name} {quote_override(text) if name == OPTIONS.setting else shell.quote(text)}"
        for name, text in replace(changes, wording=OPTIONS).named_texts()
    ]
