"""Lays out a list of blocks as a table, with a row for each change of leader or of validators.

This is the first screen of ``chainsim show``. If the list covers the whole chain, the screen also
suggests what to open next. A ``link`` is a cell that names another screen. ``Entries`` holds the
run's transactions with their outcomes, and its ``source`` is the stored chain.
"""

from collections import Counter
from collections.abc import Iterator

from chainsim.chain import lookup
from chainsim.chain.browse.blocks import BlockReader
from chainsim.chain.browse.entries import UNSETTLED, Entries, total_wait_us
from chainsim.chain.browse.layout import Link, Screen, Section, TableRow
from chainsim.chain.browse.values import BlockLine, Blocks
from chainsim.chain.browse.wording import Dates, entry_link, link
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.names import names
from chainsim.support.text.quantities import plural, seconds
from chainsim.support.text.settings import describe_settings
from scenarios.plan.probe import PROBE_EXPIRY


def overview(blocks: Blocks, entries: Entries, reader: BlockReader, limit: int | None) -> Screen:
    """Return the screen that lists ``blocks``, cut to about ``limit`` rows."""
    source = entries.source
    changes = _changes(blocks, entries, reader)
    groups = _group_empty_blocks(blocks, changes)
    shown_indexes = _shown_group_indexes(groups, changes, limit)
    rows: list[TableRow] = []
    dates = Dates(source, rows)
    omitted, next_index = len(blocks), 0
    for index in shown_indexes:
        group = groups[index]
        first, last = group[0], group[-1]
        # One row stands for the groups that are skipped before this one.
        if index > next_index:
            span = f"{groups[next_index][0].height}-{groups[index - 1][-1].height}"
            rows.append((link(span, "blocks")._replace(text=f"... blocks {span}"),))
        next_index = index + 1
        omitted -= len(group)
        rows += [(f"* {change}",) for change in changes.get(first.height, ())]
        if first.transaction_count:
            receipt = lookup.receipts(source.database, height=first.height, position=0)[0]
            time, text = dates.time(first.time_us), entries.line(receipt)
        else:  # an empty block carries its parent's time
            time, text = dates.time(reader.proposed_us(first.height)), "empty"
            if len(group) > 1:
                text = f"{len(group):,} empty blocks, up to {last.height}"
        count = f"{first.transaction_count:,}"
        rows.append((link(first.height, "block"), time, first.hash[:8], count, text))
    sections = [
        Section("", rows, (">block", ">time", "hash", ">txs", "first transaction"), omitted)
    ]
    total = sum(block.transaction_count for block in blocks)
    # Add notes and suggestions only if the whole chain is listed, and it has transactions.
    if len(blocks) == len(source.headers) and entries.all:
        if source.summary and (final := source.summary.transactions.final) != total:
            sections.append(Section("", [(_count_note(final, entries),)]))
        sections.append(Section("Open next", list(_suggestions(blocks, entries))))
    title = f"{source.name}: {plural(len(blocks), 'block')}, {plural(total, 'transaction')}"
    if blocks.leader_changes:
        title += f", {plural(len(blocks.leader_changes), 'leader change')}"
    return Screen(title, sections)


def _count_note(final: int, entries: Entries) -> str:
    """Explains why the chain's number of transactions differs from the summary's, ``final``."""
    text = (
        f"The run's summary counts {plural(final, 'final transaction')}: those whose user had a "
        "result by the end. This list counts everything in the stored blocks"
    )
    # A probe is an empty transaction (NOOP), which is marked by a special expiry height.
    noops = (row.transaction for row in lookup.receipts(entries.source.database, type="NOOP"))
    if probes := sum(noop.expiry_height == PROBE_EXPIRY for noop in noops if noop):
        purpose = "a NOOP that a sale or a change of validators needs"
        text += f", including {plural(probes, 'probe')} ({purpose})"
    return f"{text}."


def _changes(blocks: Blocks, entries: Entries, reader: BlockReader) -> dict[int, list[str]]:
    """The changes of leader, validators and settings, by the height of the next block."""
    changes: dict[int, list[str]] = {}
    for block in blocks:
        parent = entries.source.headers.get(block.height - 1)
        if parent and parent.epoch != block.epoch:
            committee = reader.committees.get(block.epoch)
            members = names(committee.ids if committee else ["unknown"])
            text = f"epoch {block.epoch} begins, with the validators {members}"
            if committee and (settings := describe_settings(committee.settings)):
                text += sanitise_line(f"; {settings}")
            changes[block.height] = [text]
    for change in blocks.leader_changes:
        text = f"the leader changes to {change.leader}" if change.leader else "the leader changes"
        text += f" in {entries.source.view_word} {change.view}"
        if change.cause:
            text += f": {change.cause}"
        changes.setdefault(change.height, []).append(text)
    return changes


def _group_empty_blocks(blocks: Blocks, changes: dict[int, list[str]]) -> list[list[BlockLine]]:
    """Groups consecutive empty blocks; every other block is a group of its own."""
    groups: list[list[BlockLine]] = []
    for block in blocks:
        follows_empty = groups and not groups[-1][-1].transaction_count
        if follows_empty and not block.transaction_count and block.height not in changes:
            groups[-1].append(block)
        else:
            groups.append([block])
    return groups


def _shown_group_indexes(
    groups: list[list[BlockLine]], changes: dict[int, list[str]], limit: int | None
) -> list[int]:
    """Return the indexes of the groups to show. If they exceed ``limit``, keep those at the start
    and the end of the list, and those just before and after the first few ``changes``."""
    if limit is None or len(groups) <= limit:
        return list(range(len(groups)))
    quarter = max(1, limit // 4)
    shown = {*range(quarter), *range(len(groups) - quarter, len(groups))}
    changed = [index for index, group in enumerate(groups) if index and group[0].height in changes]
    for index in changed[:quarter]:
        shown |= {index - 1, index}
    # Fill each gap of one group, which takes no more room than the "..." row that would replace it.
    return sorted(shown | {index + 1 for index in shown if index + 2 in shown})


def _suggestions(blocks: Blocks, entries: Entries) -> Iterator[TableRow]:
    """Yields the rows of "Open next": a link, and what it leads to."""
    source = entries.source
    if blocks.blocks:
        fullest = max(blocks, key=lambda block: block.transaction_count)
        yield link(f"block {fullest.height}"), "a block, its signers and its transactions"
    if slowest := entries.slowest():
        wait = seconds(total_wait_us(slowest[0]))
        # Explain the figure: the run's summary also has a "slowest", which counts less of the wait.
        scope = "including waits that finality omits, such as in the queue"
        yield entry_link(slowest[0]), f"the slowest transaction: {wait}, {scope}"
        yield link("slowest", "list"), "the transactions that waited longest"
    else:
        yield entry_link(entries.all[-1]), "the last transaction"
    counts = Counter[str](entry.outcome for entry in entries.all)
    for outcome in filter(counts.get, UNSETTLED):
        text = plural(counts[outcome], f"{outcome} transaction")
        if outcome == "unordered":
            text = f"{plural(counts[outcome], 'request')} that reached no block"
        yield link(outcome, "list"), text
    owners = set(source.subjects.owners.values())
    senders = Counter(entry.sender for entry in entries.all if entry.sender in owners)
    for sender, _ in senders.most_common(1):
        yield Link(sender, source.party_target(sender)), "a party's statements, and what it sent"
    if source.origin and any(source.assets.values()):
        yield link("programme", "list"), "the tokens, the use of the cap, and the licences"
    if owners:
        for asset in list(source.assets)[:3]:
            yield link(asset, "asset"), "its supply and its holders"
        yield link("accounts", "list"), "all balances; there are also parties and assets"
    yield link("transactions", "list"), "all transactions, in the order of the chain"
