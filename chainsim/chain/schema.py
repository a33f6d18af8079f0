"""The tables of ``chain.sqlite``.

Digests are lower-case hex, amounts integer minor units, times microseconds of virtual time.
"""

from typing import Any, Final

# The manual's reference of these tables is generated from the docstrings below. Some of their
# words:
# - A *receipt* is the ledger's result of a transaction; its *postings* change balances.
# - A *series* is one issue of a security, and a *partition* a part of a balance, such as the free
#   one.
# - A *verb* is a scenario's action, such as ``pay``. A *move* is an investor's change of custodian.
# - ``expect.beside`` asks for a second run without faults, the *baseline*.
# A column without a type may hold an integer beyond 64 bits, as text.

Row = tuple[Any, ...]

_OBLIGATIONS: Final = """
    kind TEXT NOT NULL, series TEXT NOT NULL, reference TEXT NOT NULL, debtor TEXT NOT NULL,
    creditor TEXT NOT NULL, amount, currency TEXT NOT NULL, quantity INTEGER NOT NULL,
    due_date TEXT, due_us, outcome TEXT NOT NULL, ended_us INTEGER, late_us INTEGER NOT NULL,
    late_hours REAL NOT NULL, reason TEXT NOT NULL, planned_us INTEGER, delay_us INTEGER,
    planned_at TEXT, ended_at TEXT, tax NOT NULL, net, unit TEXT NOT NULL"""
"""The settlements that one account owed another.

- ``kind``, ``series``, ``reference``, ``outcome``, ``reason``, ``delay_us``: As in the table
  ``settlements``, but an unsold auction is ``failed``.
- ``debtor``, ``creditor``: The account that owes the cash, and the account that is owed it.
- ``amount``, ``currency``: The cash before tax.
- ``quantity``, ``unit``: The securities, metal or second currency that are delivered in return.
  ``unit`` is a currency, or a commodity's unit, which is counted in thousandths.
- ``due_date``, ``due_us``: The deadline.
- ``ended_us``: When the obligation ended.
- ``late_us``, ``late_hours``: The time past the deadline. ``late_hours`` counts each simulated day
  as 24 hours, even if it is compressed.
- ``planned_us``: When the scenario planned to pay it, if it did.
- ``planned_at``, ``ended_at``: The local times.
- ``tax``, ``net``: The tax that is withheld from a coupon or redemption, or would be if it were
  paid, and ``amount`` less that tax.

The obligations in ``summary.json`` also have ``tax``, ``net``, ``quantity`` and ``unit``.
"""

SCHEMA: Final = f"""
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
CREATE TABLE obligations ({_OBLIGATIONS});
CREATE INDEX receipts_by_code ON receipts (code);
CREATE INDEX postings_by_account ON postings (account, asset);
"""
"""The tables of the chain.

- ``meta``: The run's scenario, seed, digest, version and chain id.
- ``blocks``: Each block's header, and the view that decided it.
- ``transactions``: Each ordered transaction: its sender, number, type, body as JSON, and
  co-signers.
- ``receipts``: Each receipt: its code, a detail in words, and further results such as a cut-off
  price. The code ``REPEAT`` marks a request that was sent again with its reference, and moved no
  money.
- ``postings``: Each change of a balance, with the receipt that made it.
- ``balances``: Each holding at the end; an account that was emptied keeps rows of zero. Exports add
  the owner's ``country``, if it is known, and ``freeze``, the widest freeze on the holding:
  ``party``, ``account``, ``amount``, empty, or ``unknown`` without the ledger's state.
- ``votes``: Each signature in a block's commit certificate.
- ``obligations``: Each settlement that one account owed another.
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
"""The binary tables, which exports leave out. Release 0.12.0 has all but ``state``.

- ``origin``: The chain's genesis and signature scheme, for verification. This table and the next
  three are binary, and are not exported.
- ``batches``: Each block's signed requests.
- ``checkpoints``: Each stable or closing checkpoint, with its signatures.
- ``state``: Each kind of entry in the ledger's final state. It is empty if the run used real
  processes, or if no running validator had that state.
"""

BLOCK_TABLES: Final = {
    "transactions": "height, position",
    "receipts": "height, position",
    "postings": "height, rowid",
    "votes": "height, validator",
    "blocks": "height",
}
"""The tables that spell out a block, each with the order of its rows. Contents come before the
header, so that a comparison names a wrong amount, and not the hash that follows from it."""

_REQUESTS: Final = """
    client TEXT NOT NULL, party TEXT, ticket INTEGER, number, type TEXT NOT NULL, source TEXT,
    outcome TEXT NOT NULL, code TEXT NOT NULL, digest TEXT NOT NULL, planned_us INTEGER,
    due_us INTEGER, sent_us INTEGER, executed_us INTEGER, final_us INTEGER, wait_us INTEGER,
    client_down_us INTEGER, window_us INTEGER, client_cpu_us INTEGER, pool_us INTEGER,
    consensus_us INTEGER, reply_us INTEGER, outage_us INTEGER, uncounted_us INTEGER,
    finality_us INTEGER, due_at TEXT, final_at TEXT, held_us INTEGER, payee TEXT, payment_minor,
    asset TEXT, cut_off_at TEXT, cut_off_outcome TEXT, settled_at TEXT, start_us INTEGER"""
"""A row for each planned transaction, each repeated attempt, and each other request that a client
sent.

- ``client``, ``party``: The sender's node and party.
- ``ticket``: The request's position among that client's requests.
- ``number``, ``digest``: Its number and its hash, once it is sent.
- ``type``: The transaction type.
- ``source``: The place in the scenario that plans it.
- ``outcome``: What had become of the request when the run ended.
- ``code``: The receipt's code or, without a result, the ``reason`` of the trace record ``refused``.
- ``planned_us``, ``due_us``: Both hold the planned time. A request that no scenario plans has only
  ``due_us``.
- ``start_us``: The start of its wait: the planned time, or later for a verb without ``at``.
- ``sent_us``, ``executed_us``, ``final_us``: When it was first sent, was first executed by a
  validator, and had f+1 equal replies (or ``clients.replies``).
- ``wait_us``: The time from ``start_us`` to the result, the refusal or the end of the run. The next
  seven columns add up to it.
- ``held_us``: The wait for earlier steps, or for an absent party.
- ``client_down_us``, ``window_us``, ``client_cpu_us``: Three waits before sending: the client was
  down or paused; it had reached its limit of open requests (``genesis.policies.request_window``);
  its CPU was busy.
- ``pool_us``, ``consensus_us``, ``reply_us``: Three waits after sending: until the request was
  proposed; then until it was executed; then until the client had the result.
- ``outage_us``: The part of the wait in which the network was down.
- ``uncounted_us``, ``finality_us``: The part of the wait that finality leaves out because a client
  was down, and the rest of the wait. ``finality_us`` is empty if finality leaves the request out.
- ``due_at``, ``final_at``: The local times.
- ``payee``, ``payment_minor``, ``asset``: For a planned payment: the account that receives it, and
  its amount.
- ``cut_off_at``, ``settled_at``: For a payment under opening hours: the close by which it was due,
  and when it settled.
- ``cut_off_outcome``: For such a payment: ``on-time``, ``late``, ``unpaid`` (it still waits after
  that close), ``expired``, ``failed`` (refused for another reason), ``void`` or ``waiting``.
"""

_SERVICE: Final = """
    state TEXT NOT NULL, from_us INTEGER NOT NULL, until_us INTEGER NOT NULL,
    length_us INTEGER NOT NULL, cause TEXT NOT NULL, from_at TEXT, until_at TEXT"""
"""The consecutive periods into which the state of the service divides a run.

- ``state``: The state of the service.
- ``from_us``, ``until_us``, ``length_us``: The period's start, end and length.
- ``cause``: The reason for the state, in words.
- ``from_at``, ``until_at``: The local times.
"""

_SETTLEMENTS: Final = """
    kind TEXT NOT NULL, series TEXT NOT NULL, reference TEXT NOT NULL, payer TEXT NOT NULL,
    payee TEXT NOT NULL, cash_from TEXT NOT NULL, cash_to TEXT NOT NULL, amount,
    currency TEXT NOT NULL, delivery_from TEXT NOT NULL, delivery_to TEXT NOT NULL,
    delivery_asset TEXT NOT NULL, quantity NOT NULL, tax NOT NULL, tax_to TEXT NOT NULL,
    outcome TEXT NOT NULL, reason TEXT NOT NULL, planned_us INTEGER, due_us, settled_us INTEGER,
    late_us INTEGER NOT NULL, delay_us INTEGER, planned_at TEXT, due_at TEXT, settled_at TEXT,
    source TEXT NOT NULL, effect TEXT, cause TEXT, baseline_outcome TEXT, baseline_value,
    baseline_settled_us INTEGER, urgent INTEGER NOT NULL, waited_us INTEGER"""
"""A row for every planned, owed or executed movement of value.

- ``kind``, ``series``: The kind of movement, and the series that it concerns.
- ``reference``: The number of the coupon, or the id of the auction, offer, trade or payment. The
  payments that a contract declares for a series are D1, D2 and so on.
- ``payer``, ``payee``: The parties that own ``cash_from`` and ``cash_to``; the payer of a refund is
  the issuer.
- ``cash_from``, ``cash_to``, ``amount``, ``currency``: The cash leg. A mint has no source, and a
  burn no target. Without cash, ``currency`` is empty.
- ``delivery_from``, ``delivery_to``, ``delivery_asset``, ``quantity``: The asset that is delivered.
  Newly issued securities have no source, and a redemption no target.
- ``tax``, ``tax_to``: The part of ``amount`` that goes on from ``cash_to`` to the tax account, and
  that account.
- ``outcome``, ``reason``: What became of the settlement, and why it did not settle.
- ``planned_us``, ``due_us``, ``settled_us``: When it was planned to settle, was due, and settled.
  ``settled_us`` is empty if nothing moved.
- ``late_us``: The time past ``due_us``.
- ``delay_us``: The time from the start of its wait until it settled.
- ``waited_us``: ``delay_us`` or, if it has not settled, the time until the scenario's end. It is
  empty if the row was not to settle by then.
- ``planned_at``, ``due_at``, ``settled_at``: The local times.
- ``source``: The place in the scenario that plans a payment, trade, bid or ``issue``.
- ``effect``, ``cause``: What the faults did to the settlement, and the root cause. Without
  ``expect.beside``, a row has a cause only if a move overtook it, or an absence stopped its verb.
- ``baseline_outcome``, ``baseline_value``, ``baseline_settled_us``: The same settlement in the run
  without faults. They are filled only if this row has an ``effect``, is late or failed.
- ``urgent``: 1 for an urgent payment, else 0.
"""

_LIQUIDITY: Final = """
    date TEXT, party TEXT NOT NULL, currency TEXT NOT NULL, used NOT NULL, baseline_used,
    lower_bound, upper_bound"""
"""Each party's need of liquidity. Parties without any net debit are left out.

- ``date``, ``party``, ``currency``: The day, party and currency of the need.
- ``used``: The party's largest net debit, over all its accounts and including mints and burns.
  Reserved cash counts as paid until it is released, but frozen cash doesn't. Queued payments that
  settle together count with their net amount.
- ``baseline_used``: With ``expect.beside``: the need without faults.
- ``lower_bound``, ``upper_bound``: The bounds of the cash that the party would need if every
  settlement happened at its planned time: its net debit at the close, and its largest net debit
  during the day.
"""

_CREDIT: Final = """
    date TEXT, party TEXT NOT NULL, currency TEXT NOT NULL, line NOT NULL, peak_use NOT NULL,
    overnight"""
"""Each bank's intraday credit. Only a run with credit has this table.

- ``date``, ``party``, ``currency``: The day, bank and currency of the credit.
- ``line``: The most that the bank had drawn, including any debt from the day before.
- ``peak_use``: The most by which its debt exceeded the free cash in the accounts that got the
  credit.
- ``overnight``: Its debt at midnight or at the run's end, even if only an outage kept it from
  repaying. It is empty if the day was interrupted.
"""

RUN_TABLES: Final = {
    "requests": _REQUESTS,
    "service": _SERVICE,
    "settlements": _SETTLEMENTS,
    "liquidity": _LIQUIDITY,
    "credit": _CREDIT,
    "party_names": "party TEXT NOT NULL, name TEXT NOT NULL",
    "log": """
    workload INTEGER NOT NULL, reference TEXT NOT NULL, date TEXT NOT NULL, time TEXT NOT NULL,
    source TEXT NOT NULL, target TEXT NOT NULL, amount, currency TEXT NOT NULL, quantity,
    series TEXT NOT NULL, outcome TEXT NOT NULL, reason TEXT NOT NULL, due_us INTEGER,
    settled_us INTEGER, ledger_id TEXT NOT NULL, height INTEGER, position INTEGER,
    delay_us INTEGER, delay_minutes REAL""",
}
"""The columns of the tables that describe a run, and not its chain.

- ``requests``: Each planned or sent transaction.
- ``service``: Each service period.
- ``settlements``: Each planned, owed or executed movement of value.
- ``liquidity``: Each party's largest net debit of each day.
- ``credit``: Each bank's credit of each day, if there was any.
- ``party_names``: The ``name`` of each ``party`` whose id doesn't spell it.
- ``log``: Each row of a replayed log, with its reference and outcome; only in such runs.
"""

NO_LEDGER: Final = "the protocol ran alone, without ledger or clients"
"""The reason why the tables of a run with a schedule are empty."""
EMPTY_SCHEMA: Final = SCHEMA + "".join(
    f"CREATE TABLE {name} ({RUN_TABLES[name]});"
    for name in ("requests", "service", "settlements", "liquidity")
)
"""The tables that every run has."""
