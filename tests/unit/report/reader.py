"""Reads a report page without a browser."""

from html.parser import HTMLParser


class Reader(HTMLParser):
    """Extracts the numbers, tables, links and texts of a report page."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.numbers: dict[str, list[tuple[str, str]]] = {}
        """Place in the summary -> (value, text shown)."""
        self.rows: dict[str, list[list[str]]] = {}
        """Id -> the texts of the cells in each row of the tables inside."""
        self.links: list[str] = []
        self.ids: dict[str, str] = {}
        """Id -> text inside."""
        self.unlabelled: list[str] = []
        self._open: list[tuple[str, str]] = []
        self._number: tuple[str, str] | None = None
        self._cells: list[str] = []
        self.feed(html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        named = {name: value or "" for name, value in attrs}
        self.links += [named[name] for name in ("src", "href") if name in named]
        if "data-path" in named:
            self._number = named["data-path"], named["value"]
        if tag == "tr":
            self._cells = []
            for _, id_ in self._open:
                self.rows.setdefault(id_, []).append(self._cells)
        elif tag in ("td", "th"):
            self._cells.append("")
        if "id" in named:
            self.ids.setdefault(named["id"], "")
        if tag not in ("meta", "link", "input", "br"):
            self._open.append((tag, named.get("id", "")))
        if named.get("role") == "img" and not named.get("aria-label"):
            self.unlabelled.append(named.get("id", tag))

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Ignores self-closing tags such as ``<line/>``."""

    def handle_endtag(self, tag: str) -> None:
        opened = self._open.pop()
        assert opened[0] == tag, f"{opened} is closed by {tag} at {self.getpos()}"

    def handle_data(self, data: str) -> None:
        if self._number is not None:
            path, value = self._number
            self.numbers.setdefault(path, []).append((value, data))
            self._number = None
        if any(tag in ("td", "th") for tag, _ in self._open):
            self._cells[-1] += data
        for _, id_ in self._open:
            if id_:
                self.ids[id_] += data
