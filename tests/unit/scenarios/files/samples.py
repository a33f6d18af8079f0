"""Sample registers, logs and scripts, and a function that writes them as text or as a workbook."""

import xlsxwriter

HOLDERS_AND_SUM = "Holder,Amount\nAlpha Fund,100\nBeta Trust,5\nAll holders,105"

M = 100_000_000
"""A million in minor units."""
X, Y = "bank-a/x", "bank-b/y"

NEW = 'defaults = { role = "dealer" }'


def write(path, content):
    """Write a text file, or a workbook from rows whose cells may be pairs of value and style."""
    if isinstance(content, str | bytes):
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return
    with xlsxwriter.Workbook(path) as book:
        sheet = book.add_worksheet()
        for line, row in enumerate(content):
            for column, cell in enumerate(row):
                value, style = cell if isinstance(cell, tuple) else (cell, {})
                sheet.write(line, column, value, book.add_format(style))


HOLDERS = "Holder,Amount\nBanken,420\nFonds,310\n"
HEADER = ["Holder", "Amount"]
PAY = "Time,From,To,Amount\n09:00,bank-a,bank-b,5\n"
STEPS = "at,from,tx,source,target,amount\n1s,{0},TRANSFER,{0}/cash,bank-b/cash,5\n"


def register(rows):
    return "\n".join(["Holder,Amount", *rows.split()])
