"""Makes an open chain database end at an earlier block, without changing its file.

SQLite looks a name up among the connection's temporary tables and views first. So a temporary view
with a table's name hides the later rows from every query, and no reader needs to know of it.
"""

from typing import Final

from chainsim.chain.database import Database
from chainsim.chain.schema import BLOCK_TABLES, RUN_TABLES
from chainsim.chain.state import LedgerState
from nodes.ledger.store import kinds
from nodes.ledger.values.records import amounts_by_partition

_BY_HEIGHT: Final = (*BLOCK_TABLES, "batches", "checkpoints", "log")
"""The tables whose rows each belong to a block."""


def truncate(database: Database, state: LedgerState) -> None:
    """Hides all that follows the block after which the ledger had this ``state``."""
    # The other tables describe the end of the whole run, so none of their rows is kept.
    conditions = dict.fromkeys((*RUN_TABLES, "obligations", "state"), "0")
    conditions |= dict.fromkeys(_BY_HEIGHT, f"height <= {state.height:d}")
    conditions["requests"] = "digest IN (SELECT digest FROM temp.transactions)"
    database.select("PRAGMA temp_store = MEMORY")
    for table, condition in conditions.items():
        if database.columns(table):
            # Only ``rowid`` orders the postings of a receipt, and a view has none of its own.
            columns = "*, rowid AS rowid" if table == "postings" else "*"
            rows = f"SELECT {columns} FROM main.{table} WHERE {condition}"
            database.select(f"CREATE TEMP VIEW {table} AS {rows}")
    database.select(
        "CREATE TEMP TABLE balances (account, asset, partition, amount, "
        "PRIMARY KEY (account, asset, partition)) WITHOUT ROWID"
    )
    holdings = ((key[1], key[2], held) for key, held in state.entries(kinds.BALANCE).items())
    for key, amount in amounts_by_partition(holdings).items():
        database.select("INSERT INTO temp.balances VALUES (?, ?, ?, ?)", *key, amount)
