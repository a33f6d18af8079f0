// Fits the report's tables, texts and charts to the window and to paper.

// Replaces the space between a number and its unit, so that no line ends there.
function joinUnits(root) {
  const beforeUnit = /(?<=\d) (?=(?:[mu]?s|min|h|d|%|[A-Z]{3}|[mb]illion|trillion)(?![\w-]))/g;
  const texts = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const text = texts.currentNode;
    // Readers copy these, so they must stay as they are.
    if (text.parentElement.closest("pre, code, script, #explorer")) continue;
    const joined = text.data.replace(beforeUnit, "\u00a0");
    if (joined !== text.data) text.data = joined;
  }
}

// A table that is too wide is *stacked*: each row becomes a paragraph, in which every cell follows
// its column's heading. So is a table that fits a phone only by squeezing a column.
function stackWideTables(root) {
  const PHONE_WIDTH = 640, SQUEEZED_ROW_HEIGHT = 90;  // in pixels
  const tables = [...root.querySelectorAll(".scroll:not(.money) > table")];
  for (const table of tables) table.classList.remove("stacked");
  const isWide = (table) => table.offsetWidth > table.parentElement.clientWidth + 1;
  const isSqueezed = (row) => innerWidth <= PHONE_WIDTH && row.cells.length > 2 && row.offsetHeight > SQUEEZED_ROW_HEIGHT;
  for (const table of tables.filter((table) => isWide(table) || [...table.rows].some(isSqueezed))) {
    const headings = [...table.tHead?.rows[0].cells ?? []]
      .map((cell) => cell.querySelector(".hidden") ? "" : cell.textContent);
    for (const cell of table.querySelectorAll("tbody td, tbody th"))
      if (cell.colSpan === 1 && headings[cell.cellIndex]) cell.dataset.label = headings[cell.cellIndex];
    table.classList.add("stacked");
  }
}

// One table that is wider than the paper makes the browser shrink every page. The browser decides
// that as it applies the rules for print, so they are applied for a moment beforehand.
function stackTablesForPaper(root) {
  const rules = [...document.querySelector("style").sheet.cssRules].filter((rule) => rule.media?.mediaText === "print");
  const position = [scrollX, scrollY];
  for (const rule of rules) rule.media.mediaText = "all";
  stackWideTables(root);
  for (const rule of rules) rule.media.mediaText = "print";
  scrollTo(...position);
}

// Moves the labels that `style.labels` drew into the chart's frame. It hides those that are wider
// than the frame, that would cover an earlier one, or whose point is out of view.
function placeLabels(view, renderers) {
  const GAP = 4;  // in pixels
  const {bbox, x_scale, y_scale} = view.frame;
  const ruler = new OffscreenCanvas(1, 1).getContext("2d");
  const taken = [];
  for (const {glyph, data_source: source} of renderers) {
    const size = parseInt(glyph.text_font_size.value);
    ruler.font = `${size}px ${glyph.text_font.value}`;
    const shown = [], shift = [];
    for (const [index, label] of [...source.data.label].entries()) {
      const x = x_scale.compute(source.data.x[index]);
      const y = y_scale.compute(source.data.y[index]) + glyph.y_offset.value;
      const {width} = ruler.measureText(label);
      const left = Math.min(x + GAP, bbox.right - width - 1), right = left + width;
      const covers = (other) => Math.abs(other.y - y) < size && left < other.right + GAP && other.left < right + GAP;
      const fits = x >= bbox.left - 1 && x <= bbox.right + 1 && left >= bbox.left && !taken.some(covers);
      if (fits) taken.push({left, right, y});
      shown.push(fits ? label : "");
      shift.push(fits ? Math.floor(left - x) : GAP);
    }
    // A change repaints the whole chart.
    if (shown.some((text, index) => text !== source.data.shown[index] || shift[index] !== source.data.shift[index]))
      source.data = {...source.data, shown, shift};
  }
}

function fitChart(plot) {
  const view = Bokeh.index.find_one(plot);
  view.canvas_view.events_el.style.touchAction = "pan-y";  // a finger on a chart still scrolls the page
  const renderers = plot.renderers.filter((renderer) => renderer.name === "labels");
  function fit() {
    view.el.style.setProperty("--frame-width", `${view.frame.bbox.width - 4}px`);  // for the legend
    placeLabels(view, renderers);
  }
  // The chart's scales follow its size and ranges only with the next frame.
  const {inner_width, inner_height} = plot.properties;
  for (const {change} of [inner_width, inner_height, plot.x_range, plot.y_range])
    change.connect(() => requestAnimationFrame(fit));
  fit();
}

function fitPage() {
  const main = document.querySelector("main");
  joinUnits(main);
  stackWideTables(main);
  let width = innerWidth;
  addEventListener("resize", () => {
    if (innerWidth !== width) stackWideTables(main);  // a phone's height changes while it scrolls
    width = innerWidth;
  });
  addEventListener("beforeprint", () => stackTablesForPaper(main));
  addEventListener("afterprint", () => stackWideTables(main));
  // Charts can't be redrawn in time for printing, so they keep their size, and are scaled down to
  // fit one page. The height leaves room for a heading on A4 and on US Letter.
  const PAPER_WIDTH = 690, PAPER_HEIGHT = 780;
  const observer = new ResizeObserver((entries) => {
    if (matchMedia("print").matches) return;
    for (const {target, contentRect} of entries) {
      target.style.setProperty("--drawn-width", `${contentRect.width}px`);
      target.style.setProperty("--paper", Math.min(1, PAPER_WIDTH / contentRect.width, PAPER_HEIGHT / contentRect.height));
    }
  });
  for (const drawing of main.querySelectorAll(".drawing")) observer.observe(drawing);
}
