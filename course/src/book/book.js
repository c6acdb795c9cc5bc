"use strict";
// Search, highlighting of the current section in the sidebar, and tables for phones. The rest of the book works
// without scripts.

const field = document.querySelector("nav input");
const found = document.querySelector(".found");
const chapters = document.querySelector(".chapters");

/** The search index is large, so it is loaded only when the search field is first used. */
let indexLoaded;
function index() {
  indexLoaded ??= new Promise((done) => {
    const script = document.createElement("script");
    script.src = "search.js";
    script.onload = done;
    document.head.append(script);
  });
  return indexLoaded;
}

/** Returns the sections that contain all of `words`. Matches in titles rank first. */
function search(words) {
  const scored = [];
  for (const [address, chapter, section, text] of SECTIONS) {
    const titles = `${section} ${chapter}`.toLowerCase();
    const body = text.toLowerCase();
    if (!words.every((word) => titles.includes(word) || body.includes(word))) continue;
    const score = words.filter((word) => section.toLowerCase().includes(word)).length * 2 + words.filter((word) => titles.includes(word)).length;
    const at = Math.max(0, body.indexOf(words.find((word) => body.includes(word)) ?? "") - 30);
    scored.push({ address, chapter, section, score, words: (at ? "…" : "") + text.slice(at, at + 110) });
  }
  return scored.sort((a, b) => b.score - a.score).slice(0, 30);
}

/** Splits `text` into DOM nodes, with each search term wrapped in a `<mark>`. */
function marked(text, words) {
  const pattern = new RegExp(`(${words.map((word) => word.replace(/[^\p{L}\p{N}]/gu, "\\$&")).join("|")})`, "giu");
  return text.split(pattern).map((part, position) => {
    if (position % 2 === 0) return part;
    const mark = document.createElement("mark");
    mark.textContent = part;
    return mark;
  });
}

async function show() {
  const words = field.value.toLowerCase().split(/\s+/).filter(Boolean);
  found.hidden = !words.length;
  chapters.hidden = !found.hidden;
  if (!words.length) return;
  await index();
  const results = search(words).map(({ address, chapter, section, words: text }) => {
    const link = document.createElement("a");
    const small = document.createElement("small");
    link.href = address;
    small.append(...marked(text, words));
    link.append(chapter.endsWith(section) ? chapter : `${section} · ${chapter}`, small);
    const item = document.createElement("li");
    item.append(link);
    return item;
  });
  const none = document.createElement("li");
  none.className = "none";
  none.textContent = "No section contains all of these words.";
  found.replaceChildren(...(results.length ? results : [none]));
}

field.hidden = false;
field.addEventListener("focus", index);
field.addEventListener("input", show);
field.addEventListener("keydown", (event) => {
  if (event.key === "Enter") found.querySelector("a")?.click();
  if (event.key === "Escape") {
    field.value = "";
    show();
  }
});
// Close the result list on a click, because a result on the current page does not reload the page.
found.addEventListener("click", (event) => {
  if (!event.target.closest("a")) return;
  field.value = "";
  show();
});
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target.matches("input")) return;
  event.preventDefault();
  document.getElementById("menu").checked = true;
  field.focus();
});

/** A table with a longer cell than this, in characters, has sentences, which are unreadable in a narrow column. */
const MAX_CELL_LENGTH = 40;

/** Labels the cells of a table with sentences, so that the style sheet can stack them on a phone. */
function makeStackable(table) {
  const cells = [...table.querySelectorAll("td")];
  if (cells.every((cell) => cell.textContent.length <= MAX_CELL_LENGTH)) return;
  table.classList.add("stackable");
  for (const cell of cells) {
    const label = table.rows[0].cells[cell.cellIndex].textContent;
    if (cell.cellIndex > 0 && label) cell.dataset.label = label;
  }
}
document.querySelectorAll("article table").forEach(makeStackable);

/** The sidebar's section links. `mark` highlights the one that the reader has scrolled to. */
const links = [...document.querySelectorAll(".sections a")];
const headings = links.map((link) => document.getElementById(decodeURIComponent(link.hash.slice(1))));
const current = document.querySelector('nav [aria-current="page"]');
let seen;
function mark() {
  const below = headings.findIndex((heading) => heading.getBoundingClientRect().top > 120);
  const now = links[(below < 0 ? links.length : below) - 1];
  if (now === seen) return;
  seen?.classList.remove("seen");
  now?.classList.add("seen");
  seen = now;
  if (now) reveal(now);
}

/** Scrolls the sidebar until `link` is visible below the current chapter's entry, which sticks to the top. */
function reveal(link) {
  const highest = link.offsetTop - current.offsetHeight;
  const lowest = link.offsetTop + 2 * link.offsetHeight - chapters.clientHeight;
  chapters.scrollTop = Math.min(highest, Math.max(lowest, chapters.scrollTop));
}

// Start with the current chapter near the top, so that its sections fit below it.
chapters.scrollTop = current.offsetTop - chapters.clientHeight / 5;
addEventListener("scroll", mark, { passive: true });
mark();
