"""``chainsim schema``: prints the JSON Schema of scenario files, for editor completion."""

import msgspec
import rich_click as click

from chainsim.cli.common import output


@click.command("schema")
def command() -> None:
    """Print the JSON Schema of scenario files."""

    from scenarios.json_schema import json_schema

    encoded = msgspec.json.encode(json_schema())
    output.write_utf8_to_stdout(msgspec.json.format(encoded, indent=2).decode() + "\n")
