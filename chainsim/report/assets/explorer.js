"use strict";
const reportData = JSON.parse(document.getElementById("report-data").textContent);

// Decodes an element's gzipped JSON in base64. page.js uses it too.
function unpackedJson(id) {
  const bytes = Uint8Array.from(atob(document.getElementById(id).textContent), (c) => c.charCodeAt(0));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

const isExplorerAddress = (hash) => /^#(show|search)=/.test(hash);

// Lays out and searches the pages of explorer.py. Their texts are only ever added as text nodes.
// The address holds what is open, so that the browser's history and bookmarks work.
const explorerDrawn = (async () => {
  const target = document.getElementById("explorer-screen");
  if (!target) return;
  const MAX_MATCHES = 100;
  const explorer = document.getElementById("explorer");
  const input = explorer.querySelector("input");
  const pages = (await unpackedJson("explorer-pages"))
    .map(([names, aliases, hash, [title, sections]]) => ({names, aliases, hash, title, sections}));
  const known = new Set(pages.flatMap((page) => page.names));
  const isContract = (page) => page.names[0].startsWith("contract ");

  function element(tag, properties, ...children) {
    const node = Object.assign(document.createElement(tag), properties);
    node.append(...children);
    return node;
  }

  function link([text, name]) {
    const absent = known.has(name) ? {} : {className: "absent", title: "not in this page"};
    return element("a", {href: `#${new URLSearchParams({show: name})}`, ...absent}, text);
  }

  function command(name, option = "") {
    const quoted = /^\w[\w#./-]*$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
    return element("code", {}, `chainsim show FOLDER${name && ` ${quoted}`}${option}`);
  }

  function table(rows, columns) {
    const width = Math.max(...rows.map((row) => row.length));
    const side = (index) => ({className: columns[index]?.startsWith(">") ? "n" : ""});
    const heads = columns.map((name, index) => element("th", {scope: "col", ...side(index)}, name.replace(/^>/, "")));
    const body = rows.map((row) => element("tr", {}, ...row.map((cell, index) =>
      element("td", row.length === 1 ? {colSpan: width} : side(index), Array.isArray(cell) ? link(cell) : cell))));
    const head = heads.length ? element("thead", {}, element("tr", {}, ...heads)) : "";
    return element("div", {className: "scroll"}, element("table", {}, head, element("tbody", {}, ...body)));
  }

  function drawPage(page) {
    target.replaceChildren(element("h3", {}, page.title));
    const height = Number(/^block (\d+)$/.exec(page.names[0])?.[1]);
    const neighbours = [["← previous block", `block ${height - 1}`], ["next block →", `block ${height + 1}`]]
      .filter(([, name]) => known.has(name));
    const links = neighbours.map(link);
    if (height in reportData.blocks) {
      links.push(element("a", {href: "#space-time"}, "its messages"));
      links.at(-1).dataset.block = height;
    }
    if (links.length) target.append(element("p", {className: "neighbours"}, ...links));
    for (const [title, rows, columns, omitted] of page.sections) {
      if (title) target.append(element("h4", {}, title));
      target.append(table(rows, columns));
      if (!omitted) continue;
      const all = command(page === pages[0] ? "" : page.names[0], " --all");
      target.append(element("p", {className: "count"}, `${omitted.toLocaleString("en")} more are not shown; `, all, " lists all."));
    }
  }

  function draw(name, matches) {
    if (matches.length === 1) drawPage(matches[0]);
    else drawMatches(name, matches);
  }

  function drawMatches(name, matches) {
    const cut = matches.length > MAX_MATCHES ? `, of which the first ${MAX_MATCHES} are listed` : "";
    const rows = matches.slice(0, MAX_MATCHES).map((page) => element("li", {}, link([page.title, page.names[0]])));
    target.replaceChildren(
      element("h3", {}, `${name}: ${matches.length || "nothing"} found in this page${cut}`),
      element("ul", {}, ...rows),
      element("p", {}, command(name), " looks in the whole chain."));
  }

  // The word that selects a page by one of its aliases. Only a transaction's name has no such word.
  function aliasKind(page) {
    return /^(\w+) /.exec(page.names[0])?.[1] ?? "reference";
  }

  // Adds the note of Chain.find. It is about what the user typed, so no embedded page has it.
  function noteOtherMeanings(query, others) {
    if (!others.length) return;
    const names = [...new Set(others.map((page) => `"${aliasKind(page)} ${query}"`))];
    target.firstChild.after(table([[`This name is ambiguous; also see ${names.join(" or ")}.`]], []));
  }

  function search(query) {
    const text = query.toLowerCase();
    const equal = (field) => pages.filter((page) => page[field].some((name) => name.toLowerCase() === text));
    const named = equal("names"), aliased = equal("aliases");
    if (named.length) {
      draw(query, named);
      return noteOtherMeanings(query, aliased.filter((page) => !named.includes(page)));
    }
    const selected = pages.filter((page) => page.aliases.some((alias) => `${aliasKind(page)} ${alias}`.toLowerCase() === text));
    if (selected.length) return draw(query, selected);
    // If a block or a transaction was left out, nothing else may open in its place.
    if (/^(block |.*#)\d+$|^[1-9]\d{0,6}$/.test(text)) return drawMatches(query, aliased);
    if (aliased.length) return draw(query, aliased);
    const prefix = text.replace(/^0x/, "");
    const words = text.replaceAll(",", "").split(/\s+/);
    const hasWords = (texts) => {
      const about = texts.join(" ").toLowerCase().replaceAll(",", "");
      return words.every((word) => about.includes(word));
    };
    draw(query, pages.filter((page) =>
      (prefix.length >= 4 && page.hash.startsWith(prefix)) || searchedLines(page).some(hasWords)));
  }

  // The lines in which words are sought: a page's title and aliases, and each row of a contract.
  function searchedLines(page) {
    const lines = [[page.title, ...page.aliases]];
    for (const [title, rows] of isContract(page) ? page.sections : []) {
      lines.push(...rows.map((row) => [page.names[1], title, ...row.map((cell) => Array.isArray(cell) ? cell[0] : cell)]));
    }
    return lines;
  }

  let open = null;  // the address of the screen that is drawn

  function drawAddress(address) {
    const fields = new URLSearchParams(address.slice(1));
    const name = fields.get("show"), query = fields.get("search");
    input.value = query ?? "";
    if (name) draw(name, pages.filter((page) => page.names.includes(name)));
    else if (query) search(query);
    else drawPage(pages[0]);
    stackWideTables(target);
    open = address;
  }

  // A link to another section leaves the explorer as it is: a screen of another height would move
  // that section away. The history's entry remembers the screen, for going back and for reloading.
  function follow() {
    const address = isExplorerAddress(location.hash) ? location.hash : history.state?.open ?? open ?? "";
    history.replaceState({open: address}, "");
    if (address !== open) drawAddress(address);
    if (location.hash.startsWith("#show=")) target.focus({preventScroll: true});  // the link that had the focus is gone
  }

  const lists = pages.filter((page) => page === pages[0] || page.names[0].startsWith("list ") || isContract(page));
  document.getElementById("explorer-lists").append(...lists.map(({names}) => link([names[1], names[0]])));
  explorer.querySelector("form").addEventListener("submit", (event) => {
    event.preventDefault();
    location.hash = new URLSearchParams({search: input.value.trim()});
  });
  addEventListener("hashchange", follow);
  follow();
})();
