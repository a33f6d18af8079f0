"""The tables of ``chain.sqlite``.

Digests are lower-case hex, amounts integer minor units, times microseconds of virtual time.
"""

from __future__ import annotations

from typing import Any, Final

Row = tuple[Any, ...]

SCHEMA: Final = """
CREATE TABLE meta (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE blocks (
    height INTEGER PRIMARY KEY, hash TEXT NOT NULL, parent TEXT NOT NULL, time_us NOT NULL,
    epoch INTEGER NOT NULL, view INTEGER NOT NULL, transactions INTEGER NOT NULL,
    batch_digest TEXT NOT NULL, transactions_root TEXT NOT NULL, receipts_root TEXT NOT NULL,
    state_root TEXT NOT NULL, reply_root TEXT NOT NULL);
CREATE TABLE transactions (
    height INTEGER NOT NULL REFERENCES blocks, position INTEGER NOT NULL, digest TEXT NOT NULL,
    sender TEXT NOT NULL, number NOT NULL, type TEXT NOT NULL, body TEXT NOT NULL,
    cosigners TEXT NOT NULL, PRIMARY KEY (height, position)) WITHOUT ROWID;
CREATE TABLE receipts (
    height INTEGER NOT NULL, position INTEGER NOT NULL, sender TEXT NOT NULL,
    number NOT NULL, type TEXT NOT NULL, code TEXT NOT NULL, detail TEXT NOT NULL,
    minted TEXT NOT NULL, data TEXT NOT NULL, PRIMARY KEY (height, position)) WITHOUT ROWID;
CREATE TABLE postings (
    height INTEGER NOT NULL, position INTEGER NOT NULL, account TEXT NOT NULL,
    asset TEXT NOT NULL, partition TEXT NOT NULL, delta INTEGER NOT NULL);
CREATE TABLE balances (
    account TEXT NOT NULL, asset TEXT NOT NULL, partition TEXT NOT NULL, amount INTEGER NOT NULL,
    PRIMARY KEY (account, asset, partition)) WITHOUT ROWID;
CREATE TABLE votes (
    height INTEGER NOT NULL REFERENCES blocks, view INTEGER NOT NULL, validator TEXT NOT NULL,
    digest TEXT NOT NULL, signature TEXT NOT NULL, PRIMARY KEY (height, validator)) WITHOUT ROWID;
CREATE TABLE obligations (
    kind TEXT NOT NULL, series TEXT NOT NULL, reference TEXT NOT NULL, debtor TEXT NOT NULL,
    creditor TEXT NOT NULL, amount, currency TEXT NOT NULL, quantity INTEGER NOT NULL,
    due_date TEXT, due_us, outcome TEXT NOT NULL, ended_us INTEGER, late_us INTEGER NOT NULL,
    late_hours REAL NOT NULL, reason TEXT NOT NULL, planned_us INTEGER, delay_us INTEGER,
    planned_at TEXT, ended_at TEXT, tax NOT NULL, net, unit TEXT NOT NULL);
CREATE INDEX receipts_by_code ON receipts (code);
CREATE INDEX postings_by_account ON postings (account, asset);
"""

SIGNED_SCHEMA: Final = """
CREATE TABLE origin (
    genesis BLOB NOT NULL, protocol TEXT NOT NULL, signatures TEXT NOT NULL, vote_type TEXT,
    evidence_rules TEXT, is_seeded INTEGER NOT NULL, fast_keys BLOB NOT NULL,
    blocks INTEGER NOT NULL, tip INTEGER NOT NULL, checkpoints INTEGER NOT NULL,
    checksum TEXT NOT NULL);
CREATE TABLE batches (height INTEGER PRIMARY KEY, batch BLOB NOT NULL);
CREATE TABLE checkpoints (height INTEGER PRIMARY KEY, checkpoint BLOB NOT NULL);
CREATE TABLE state (kind TEXT PRIMARY KEY, entries BLOB NOT NULL);
"""
"""The binary tables, which exports leave out. Release 0.12.0 has all but ``state``."""

BLOCK_TABLES: Final = {
    "transactions": "height, position",
    "receipts": "height, position",
    "postings": "height, rowid",
    "votes": "height, validator",
    "blocks": "height",
}
"""The tables that spell out a block, each with the order of its rows. Contents come before the
header, so that a comparison names a wrong amount, and not the hash that follows from it."""

RUN_TABLES: Final = {
    "requests": """
    client TEXT NOT NULL, party TEXT, ticket INTEGER, number, type TEXT NOT NULL, source TEXT,
    outcome TEXT NOT NULL, code TEXT NOT NULL, digest TEXT NOT NULL, planned_us INTEGER,
    due_us INTEGER, sent_us INTEGER, executed_us INTEGER, final_us INTEGER, wait_us INTEGER,
    client_down_us INTEGER, window_us INTEGER, client_cpu_us INTEGER, pool_us INTEGER,
    consensus_us INTEGER, reply_us INTEGER, outage_us INTEGER, uncounted_us INTEGER,
    finality_us INTEGER, due_at TEXT, final_at TEXT, held_us INTEGER, payee TEXT, payment_minor,
    asset TEXT, cut_off_at TEXT, cut_off_outcome TEXT, settled_at TEXT, start_us INTEGER""",
    "service": """
    state TEXT NOT NULL, from_us INTEGER NOT NULL, until_us INTEGER NOT NULL,
    length_us INTEGER NOT NULL, cause TEXT NOT NULL, from_at TEXT, until_at TEXT""",
    "settlements": """
    kind TEXT NOT NULL, series TEXT NOT NULL, reference TEXT NOT NULL, payer TEXT NOT NULL,
    payee TEXT NOT NULL, cash_from TEXT NOT NULL, cash_to TEXT NOT NULL, amount,
    currency TEXT NOT NULL, delivery_from TEXT NOT NULL, delivery_to TEXT NOT NULL,
    delivery_asset TEXT NOT NULL, quantity NOT NULL, tax NOT NULL, tax_to TEXT NOT NULL,
    outcome TEXT NOT NULL, reason TEXT NOT NULL, planned_us INTEGER, due_us, settled_us INTEGER,
    late_us INTEGER NOT NULL, delay_us INTEGER, planned_at TEXT, due_at TEXT, settled_at TEXT,
    source TEXT NOT NULL, effect TEXT, cause TEXT, baseline_outcome TEXT, baseline_value,
    baseline_settled_us INTEGER, urgent INTEGER NOT NULL, waited_us INTEGER""",
    "liquidity": """
    date TEXT, party TEXT NOT NULL, currency TEXT NOT NULL, used NOT NULL, baseline_used,
    lower_bound, upper_bound""",
    "credit": """
    date TEXT, party TEXT NOT NULL, currency TEXT NOT NULL, line NOT NULL, peak_use NOT NULL,
    overnight""",
    "party_names": "party TEXT NOT NULL, name TEXT NOT NULL",
    "log": """
    workload INTEGER NOT NULL, reference TEXT NOT NULL, date TEXT NOT NULL, time TEXT NOT NULL,
    source TEXT NOT NULL, target TEXT NOT NULL, amount, currency TEXT NOT NULL, quantity,
    series TEXT NOT NULL, outcome TEXT NOT NULL, reason TEXT NOT NULL, due_us INTEGER,
    settled_us INTEGER, ledger_id TEXT NOT NULL, height INTEGER, position INTEGER,
    delay_us INTEGER, delay_minutes REAL""",
}
"""The columns of the tables that describe a run, and not its chain."""

NO_LEDGER: Final = "the protocol ran alone, without ledger or clients"
"""The reason why the tables of a run with a schedule are empty."""
EMPTY_SCHEMA: Final = SCHEMA + "".join(
    f"CREATE TABLE {name} ({RUN_TABLES[name]});"
    for name in ("requests", "service", "settlements", "liquidity")
)
"""The tables that every run has."""
