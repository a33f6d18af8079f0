"""Excel reads a CSV file as UTF-8 only if it begins with a byte-order mark."""

import sqlite3
from contextlib import closing
from pathlib import Path

from chainsim.chain.export.tables import TABLES, write_tables


def test_only_csv_tables_with_non_ascii_text_get_a_byte_order_mark(tmp_path: Path) -> None:
    with closing(sqlite3.connect(tmp_path / "chain.sqlite")) as connection, connection:
        for name in TABLES:
            connection.execute(f"CREATE TABLE {name} (what TEXT)")
        connection.execute("INSERT INTO receipts VALUES ('Zürich')")
    write_tables(tmp_path / "chain.sqlite", tmp_path)
    assert (tmp_path / "receipts.csv").read_bytes() == "what\r\nZürich\r\n".encode("utf-8-sig")
    assert (tmp_path / "blocks.csv").read_bytes() == b"what\r\n"
