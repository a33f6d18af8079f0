"""Writes the list of contents of a long page from its headings."""

import re

CONTENTS = re.compile(r"(<!-- generated contents -->\n).*?(<!-- end -->)", re.DOTALL)


def anchor_of(heading: str) -> str:
    """The anchor that git hosts and the manual's site give to a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def with_contents(text: str) -> str:
    """The page with its list of contents up to date; a page without one stays as it is."""
    if not CONTENTS.search(text):
        return text
    sections: list[list[str]] = []
    anchors: set[str] = set()
    for marks, heading in re.findall(r"^(###?) (.*)", text, re.MULTILINE):
        # A repeated heading has no anchor of its own that every renderer knows.
        if anchor_of(heading) in anchors:
            continue
        anchors.add(anchor_of(heading))
        if marks == "##":
            sections.append([])
        sections[-1].append(f"[{heading}](#{anchor_of(heading)})")
    return CONTENTS.sub(lambda block: block[1] + _listed(sections) + block[2], text)


def _listed(sections: list[list[str]]) -> str:
    """A line for each section with subsections. Neighbours without any share a line."""
    lines: list[str] = []
    is_line_open = False
    for title, *subsections in sections:
        if subsections:
            lines.append(f"- {title}: {', '.join(subsections)}")
        elif is_line_open:
            lines[-1] += f" · {title}"
        else:
            lines.append(f"- {title}")
        is_line_open = not subsections
    return "\n".join(lines) + "\n"
