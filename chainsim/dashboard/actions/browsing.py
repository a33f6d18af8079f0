"""The ``show`` command of the dashboard's prompt, as in ``:show bank-a``.

It gives the same page as ``chainsim show`` gives for a finished run (a party, an asset, a block),
but for the present state of the run that is being watched.
"""

from pathlib import Path
from tempfile import TemporaryDirectory

from chainsim.chain.browse.layout import Screen
from chainsim.chain.browse.reader import Chain
from chainsim.chain.browse.search import NotFound
from chainsim.chain.browse.source import Present, Source
from chainsim.chain.browse.values import ROWS
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.results.storage import run_folder
from chainsim.results.values.fork import Fork
from chainsim.runs.folder_writing.run_database import write_database_so_far
from chainsim.support.exit_codes import Refused
from scenarios.plan.context import stated_prices
from scenarios.syntax.typed_line import unquoted


def page_of(run: LiveRun, fork: Fork | None, typed: list[str]) -> Screen:
    """Builds the page that the words ``typed`` after ``show`` name; ``--all`` shows its lists in
    full. For an unknown name, raises ``Refused`` with the most similar names."""
    name = " ".join(unquoted(word) for word in typed if word != "--all")
    info = run.model.info
    labels = {node.id: node.name for node in info.nodes}
    present = Present(run.now_us, info.clock, fork, labels, stated_prices(run.simulation.scenario))
    try:
        # The pages read a database. It is written only now, so that a frame costs nothing more.
        with TemporaryDirectory(prefix="chainsim-") as scratch:
            path = Path(scratch, run_folder.CHAIN)
            write_database_so_far(path, run.simulation)
            source = Source(path, "this run", lambda: run.simulation.genesis, present=present)
            return Chain(source).find(name).screen(None if "--all" in typed else ROWS)
    except NotFound as error:  # the prompt cuts a long message, but not its further lines
        raise Refused(str(error).replace(". ", ".\n")) from None
    except OSError as error:
        raise Refused(f"can't write a temporary copy of the chain: {error}") from None
