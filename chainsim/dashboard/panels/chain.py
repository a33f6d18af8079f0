"""The dashboard's lists of the latest blocks, and the full-screen page of an opened block.

A block has a *receipt* (result) for each transaction, and *system receipts* for what the ledger did
by itself, such as letting a trade expire. ``Subjects`` knows the assets and accounts that their
descriptions mention.
"""

from itertools import islice
from typing import Final, NamedTuple

from rich.cells import cell_len

from chainsim.chain.browse.layout import Screen, text_lines
from chainsim.dashboard.model.facts import BlockRow
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.footer import item_rows, paged
from chainsim.dashboard.panels.rows import Row, cells, hanging, length_of, row, rule, span, spread
from chainsim.dashboard.sentences.situation import short_time
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.subjects import Subjects
from chainsim.support.text.transactions import refusal_line, system_line, transaction_line
from nodes.block import Block
from nodes.ledger.request_execution import MALFORMED
from nodes.ledger.transactions import DvpPropose, decode_body
from nodes.ledger.values.codes import OK
from nodes.ledger.values.contract_records import RESULT

MAX_LISTED: Final = 3
"""The rows below each block of the list, so that a full block doesn't displace all others."""
HASH_WIDTH: Final = 76
"""The width from which the opening view's list has room for hashes."""


class ReceiptLine(NamedTuple):
    """A transaction, or an action of the ledger itself, in words."""

    name: str
    """The sender and the request's number, as in ``bank-a#3``, or else ``ledger``."""
    text: str
    refusal: str = ""
    """The reason why the transaction was refused; empty if it was accepted."""
    brief: str = ""
    """A shorter text for a proposed trade, without its terms; otherwise empty."""


def _receipt_line(block: Block, position: int, subjects: Subjects) -> ReceiptLine:
    """Describes the receipt at ``position``. System receipts come after the transactions'."""
    if position >= len(block.receipts):
        receipt = block.system_receipts[position - len(block.receipts)]
        return ReceiptLine("ledger", system_line(receipt.type, dict(receipt.data), subjects))
    request, receipt = block.batch.requests[position], block.receipts[position]
    body = decode_body(request.operation) if receipt.type != MALFORMED else None
    brief = f"{request.sender} proposes trade {body.id}" if isinstance(body, DvpPropose) else ""
    result = dict(receipt.data).get(RESULT, "")
    return ReceiptLine(
        sanitise_line(f"{request.sender}#{request.number}"),
        transaction_line(
            request.sender, body, subjects, is_accepted=receipt.code == OK, result=result
        ),
        refusal_line(receipt.code, receipt.detail, body, subjects),
        sanitise_line(brief) if receipt.code == OK else "",
    )


def chain(scene: Scene, _width: int, height: int) -> list[Row]:
    """Draws the blocks from the selected or the newest one backwards."""
    model = scene.model
    selected = scene.chosen[0] if scene.chosen else None
    shown = [block for block in model.blocks if block.height <= (selected or model.height)]
    # Newest first, and at most as many as fit below the heading.
    shown = shown[-1:-height:-1]
    times = scene.stamps([block.at_us for block in shown], 1 if scene.info.clock.is_real else 2)
    time_heading = scene.info.say("time view")
    time_heading = time_heading.rjust(max(map(len, times), default=8) + 5)
    rows = [row(span(f" height {time_heading} hash     txs refused executed", "head"))]
    for block, time in zip(shown, times, strict=True):
        rows.append(_block_row(scene, block, time, is_selected=block.height == selected))
        if len(rows) >= height:
            break
        if block.content is not None:
            rows += _listed(block.content, model.subjects, min(MAX_LISTED, height - len(rows)))
    if len(rows) == 1:
        rows.append(row(span("  no block yet", "dim")))
    return rows


def blocks(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the newest blocks for the opening view, each with its first receipt."""
    rows = [rule(row(span(" blocks ", "title")), (), width)]
    digits = len(str(scene.model.height))
    for block in islice(reversed(scene.model.blocks), height - 1):
        digest = f"  {block.hash[:4].hex()}" if width >= HASH_WIDTH else ""
        head = row(
            span(f" {short_time(scene, block.at_us):>8} ", "dim"),
            span(f"{block.height:>{digits}}", "lead"),
            span(f"{digest} {block.transactions:>3} tx  ", "dim"),
        )
        content, text, style = block.content, "", ""
        if content and (content.receipts or content.system_receipts):
            line = _receipt_line(content, 0, scene.model.subjects)
            full_text = f"refused: {line.text}" if line.refusal else line.text
            fits = length_of(head) + cell_len(full_text) < width
            text = full_text if fits else line.brief or full_text
            style = "warn" if line.refusal else ""
        entry = hanging(head, text, style, width - 1, height - 1)
        if len(rows) + len(entry) > height:
            break
        rows += entry
    return [rows[0], *(spread(line, (), width - 1) for line in rows[1:])]


def _block_row(scene: Scene, block: BlockRow, time: str, *, is_selected: bool) -> Row:
    """A block's row: height, time, view, hash, counts, and how many validators executed it."""
    ballot = scene.model.ballots.of_block(block.height)
    members = scene.model.ballots.committee(block.height).ids
    executed = [ballot is not None and id_ in ballot.block.executed for id_ in members]
    return row(
        span(f"{'▸' if is_selected else ' '}{block.height:>6} ", "strong"),
        f"{time} {block.view:>4} ",
        span(block.hash[:4].hex(), "dim"),
        f" {block.transactions:>3} ",
        span(f"{block.refused or '·':>7} ", "warn" if block.refused else "dim"),
        span(f"{sum(executed)}/{len(executed)}", "ok" if all(executed) else ""),
    )


def _listed(block: Block, subjects: Subjects, space: int) -> list[Row]:
    """A block's first receipts in at most ``space`` rows, and the number of the others."""
    count = len(block.receipts) + len(block.system_receipts)
    shown = count if count <= space else space - 1
    rows = []
    for position in range(shown):
        line = _receipt_line(block, position, subjects)
        rows.append(row(" " * 8, span("refused: " if line.refusal else "", "warn"), line.text))
    if 0 < shown < count:
        rows.append(row(" " * 8, span(f"and {count - shown:,} more", "dim")))
    return rows


def opened_block(scene: Scene, block: BlockRow, width: int, height: int, page: int) -> list[Row]:
    """Draws a page of a block: its header, its signers and all its receipts."""
    info, content = scene.info, block.content
    final = info.say("at {} in view {}", info.clock.at(block.at_us), block.view)
    facts = [("final", final), ("hash", block.hash.hex())]
    if scene.fork and block.height >= scene.fork.height:
        facts.append(("fork", f"this is the version that {info.name(block.node)} executed"))
    if content is None:
        facts.append(("content", "unknown: the trace doesn't have it"))
    else:
        facts.append(("parent", content.header.parent.hex()))
        if signers := sorted(info.name(vote.sender) for vote in content.certificate.votes):
            facts.append(("signed by", ", ".join(signers)))
    parts = [item_rows(f" {label:<10}", text, width) for label, text in facts]
    if content is not None:
        parts += [[()], *_rows_per_receipt(content, scene.model.subjects, width)]
    title = f"Block {block.height} ([ ] other blocks, Escape goes back)"
    return paged(title, parts, width, height, page)


def page_rows(page: Screen, width: int) -> list[list[Row]]:
    """The lines of a page of ``chainsim show``, each as a part for ``paged``."""
    lines = text_lines(page, width - 1, "--all shows them")
    return [[row(span(f" {line}", style))] for line, style in lines]


def _rows_per_receipt(block: Block, subjects: Subjects, width: int) -> list[list[Row]]:
    """The rows of each receipt of a block, with the reason for a refusal."""
    count = len(block.receipts) + len(block.system_receipts)
    if not count:
        return [[row(span(" no transactions", "dim"))]]
    lines = [_receipt_line(block, position, subjects) for position in range(count)]
    # A sender may choose a name that would leave no room for the text.
    column = min(max(cell_len(line.name) for line in lines), width // 3)
    parts = []
    for line in lines:
        rows = item_rows(f" {cells(line.name, column)}  ", line.text, width)
        if line.refusal:
            rows += item_rows(f" {'refused':>{column}}: ", line.refusal, width)
        parts.append(rows)
    return parts
