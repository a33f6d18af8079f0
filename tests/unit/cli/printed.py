"""Captures the text that commands and summaries print."""

from __future__ import annotations

import io

from click.testing import CliRunner
from rich.console import Console

from chainsim.cli.group import cli
from chainsim.report.terminal.summary import print_summary
from chainsim.results.summary import RunSummary


def brief(summary: RunSummary) -> str:
    stream = io.StringIO()
    print_summary(Console(file=stream, width=80, color_system=None), summary, brief=True)
    return stream.getvalue()


def invoke(*arguments: str) -> tuple[int, str]:
    result = CliRunner().invoke(cli, list(arguments))
    return result.exit_code, result.output
