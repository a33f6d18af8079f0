"""The tables of docs/guides/dashboard.md, from the dashboard's declarations."""

from chainsim.dashboard.actions.command_syntax import COMMAND_LIST
from chainsim.dashboard.app import KEYS
from chainsim.dashboard.model.vitals import Health
from tests.docs.fields import meaning, table


def keys() -> str:
    """The keys with their help texts. Keys that do the same share a row."""
    names: dict[str, list[str]] = {}
    for name, key in KEYS.items():
        assert key.help, f"the key {name} needs a help text"
        names.setdefault(key.help, []).append(f"`{name}`")
    return table(("key", "action"), [(", ".join(same), text) for text, same in names.items()])


def commands() -> str:
    """The commands of the prompt, as its help lists them."""
    return "".join(f"- {line}\n" for line in COMMAND_LIST)


def health() -> str:
    """The verdicts that the tile of the network can show."""
    return table(("network", "meaning"), [(it.name, meaning(Health, it.name)) for it in Health])
