from tests.unit.cli.conftest import chainsim, process, small  # noqa: F401

collect_ignore = ["wine"]
