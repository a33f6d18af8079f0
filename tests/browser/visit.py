"""Opens a report in Chromium, and locates its messages on the screen."""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

CHROMIUM = next(filter(None, map(shutil.which, ("chromium", "chromium-browser"))), None)

NAMED = "Bokeh.documents[0].get_model_by_name"

PLACE = """([name, index]) => {
    const named = (name) => Bokeh.documents[0].get_model_by_name(name);
    const view = Bokeh.index.find_one(named("messages"));
    const at = named(name).data_source.data;
    const box = view.canvas_view.el.getBoundingClientRect();
    const x = view.frame.x_scale.compute((at.t0[index] + at.t1[index]) / 2);
    const y = view.frame.y_scale.compute((at.y0[index] + at.y1[index]) / 2);
    return [box.x + x, box.y + y];
}"""
"""Script that returns the screen position of a message's midpoint."""

TIMEOUT_MS = 180_000
"""Time-out of one browser action, long enough for a cold start on a busy machine."""

INSIDE = """(name) => {
    const named = (name) => Bokeh.documents[0].get_model_by_name(name);
    const {t0, t1} = named(name).data_source.data, {start, end} = named("messages").x_range;
    return [...t0.keys()].filter((i) => t0[i] > start && t1[i] < end);
}"""
"""Script that lists the messages of a type that are completely inside the time window."""

RESET = """() => {
    const filters = document.getElementById("filters");
    document.getElementById("engineers").open = true;
    filters.reset();
    filters.querySelector("details").open = false;
    filters.dispatchEvent(new Event("change"));
    filters.querySelector("[data-move=first]").click();
    for (const {data_source} of Bokeh.documents[0].get_model_by_name("messages").renderers)
        data_source.selected.indices = [];
    scrollTo(0, 0);
}"""
"""Script that unfolds the engineers' sections, and resets filters, selection, zoom and position."""

REDRAW = """async () => {
    for (let frame = 0; frame < 2; frame++) await new Promise(requestAnimationFrame);
    await Bokeh.index.find_one(Bokeh.documents[0].get_model_by_name("messages")).ready;
}"""
"""Script that waits until the diagram is redrawn."""


class Visit:
    """A report open in a browser, with its console errors and network requests."""

    def __init__(self, page: Any, url: str) -> None:
        self.page = page
        self.errors: list[str] = []
        self.requests: list[str] = []
        page.on("console", self._console)
        page.on("pageerror", lambda error: self.errors.append(str(error)))
        page.on("request", lambda request: self.requests.append(request.url))
        page.set_default_timeout(TIMEOUT_MS)
        page.goto(url)
        page.wait_for_selector("body[data-ready=true]")

    def _console(self, message: Any) -> None:
        driver = "GL Driver Message" in message.text  # a slow machine's, drawing without a GPU
        if message.type in ("error", "warning") and not driver:
            self.errors.append(message.text)

    def reset(self, width: int, height: int) -> None:
        """Restores the page's initial state at the given size, which is faster than reloading."""
        self.page.set_viewport_size({"width": width, "height": height})
        self.page.evaluate(RESET)
        self.page.evaluate(REDRAW)

    def window(self) -> tuple[float, float]:
        start, end = self.page.evaluate(
            f"(() => {{ const r = {NAMED}('messages').x_range; return [r.start, r.end] }})()"
        )
        return start, end

    def place(self, name: str, index: int) -> tuple[float, float]:
        self.page.locator("#figure-diagram").scroll_into_view_if_needed()
        self.page.evaluate("document.getElementById('figure-diagram').scrollIntoView()")
        x, y = self.page.evaluate(PLACE, [name, index])
        return x, y


@contextmanager
def chromium() -> Iterator[Any]:
    """Launches Chromium, and closes it on exit."""
    from playwright.sync_api import sync_playwright

    with sync_playwright() as driver:
        flags = ["--no-sandbox"] if os.geteuid() == 0 else []
        browser = driver.chromium.launch(executable_path=CHROMIUM, args=flags)
        yield browser
        browser.close()
