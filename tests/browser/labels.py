"""Finds the labels of a report that overlap or are cut.

Charts paint their labels on canvases. ``RECORDER`` notes where each text is painted, so the result
doesn't depend on how the page decides what to paint.
"""

from typing import Any

RECORDER = """
window.painted = new Map();  // canvas -> the texts on it
const context = CanvasRenderingContext2D.prototype;
function after(method, note) {
    const original = context[method];
    context[method] = function (...values) {
        original.apply(this, values);
        note(this, ...values);
    };
}
function box(pen, left, top, right, bottom) {
    const matrix = pen.getTransform();
    const a = matrix.transformPoint({x: left, y: top});
    const b = matrix.transformPoint({x: right, y: bottom});
    return new DOMRect(a.x, a.y, b.x - a.x, b.y - a.y);
}
after("clearRect", (pen) => painted.delete(pen.canvas));
after("rect", (pen, x, y, width, height) => pen.lastRect = box(pen, x, y, x + width, y + height));
after("clip", (pen) => pen.clipped = pen.lastRect);
after("save", (pen) => (pen.clips ??= []).push(pen.clipped));
after("restore", (pen) => pen.clipped = pen.clips?.pop());
after("fillText", (pen, text, x, y) => {
    if (!text.trim()) return;
    const size = pen.measureText(text);
    const at = box(pen, x - size.actualBoundingBoxLeft, y - size.actualBoundingBoxAscent,
        x + size.actualBoundingBoxRight, y + size.actualBoundingBoxDescent);
    const room = pen.clipped ?? new DOMRect(0, 0, pen.canvas.width, pen.canvas.height);
    painted.set(pen.canvas, [...painted.get(pen.canvas) ?? [], {text, at, room}]);
});
"""
"""Script to run before the page loads."""

FLAWS = """() => {
    const groups = [...painted].filter(([canvas]) => canvas.isConnected).map(([, texts]) => texts);
    const inside = (root, selector) => [...root.querySelectorAll("*"), root].flatMap((each) => [
        ...each.matches?.(selector) ? [each] : [],
        ...each.shadowRoot ? inside(each.shadowRoot, selector) : []]);
    function roomOf(label) {  // the box of the nearest element that clips the label
        const parent = label.parentElement ?? label.getRootNode().host;
        const overflows = parent.scrollWidth > parent.clientWidth;
        const clips = overflows && getComputedStyle(parent).overflowX !== "visible";
        return clips || parent === document.body ? parent.getBoundingClientRect() : roomOf(parent);
    }
    for (const holder of document.querySelectorAll(".drawing, .curve, .axis")) {
        groups.push(inside(holder, ".bk-label, svg text, .axis > span").map((label) =>
            ({text: label.textContent, at: label.getBoundingClientRect(), room: roomOf(label)})));
    }
    const flaws = [];
    for (const texts of groups)
        for (const [index, {text, at, room}] of texts.entries()) {
            const margins = [at.left - room.left, room.right - at.right];
            margins.push(at.top - room.top, room.bottom - at.bottom);
            if (Math.min(...margins) < -1) flaws.push(`"${text}" is cut`);
            for (const {text: other, at: to} of texts.slice(0, index))
                if (at.left < to.right && to.left < at.right
                    && at.top < to.bottom && to.top < at.bottom)
                    flaws.push(`"${text}" overlaps "${other}"`);
        }
    for (const table of document.querySelectorAll(".scroll"))
        if (table.scrollWidth > table.clientWidth + 1)
            flaws.push(`the table "${table.textContent.trim().slice(0, 40)}" is cut`);
    if (document.documentElement.scrollWidth > innerWidth) flaws.push("the page is too wide");
    return [groups.flat().map(({text}) => text), flaws];
}"""


def labels_and_flaws(page: Any) -> tuple[list[str], list[str]]:
    """The labels of all charts, and a sentence on each label or table that isn't fully legible."""
    labels, flaws = page.evaluate(FLAWS)
    return labels, flaws
