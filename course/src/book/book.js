"use strict";
// Search, highlighting of the current section in the sidebar, and tables for phones. The rest of the book works
// without scripts.

const field = document.querySelector("nav input");
const found = document.querySelector(".found");
const summary = document.querySelector('nav [role="status"]');
const shortcut = document.querySelector(".shortcut input");
const chapters = document.querySelector(".chapters");

const MAX_RESULTS = 30;

/** The search index is large, so it is loaded only when the search field is first used. The promise tells whether that worked. */
let indexLoaded;
function index() {
  indexLoaded ??= new Promise((done) => {
    const script = document.createElement("script");
    script.src = "search.js";
    script.onload = () => done(true);
    script.onerror = () => {
      indexLoaded = undefined;
      done(false);
    };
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
    scored.push({ address, chapter, section, score, excerpt: (at ? "…" : "") + text.slice(at, at + 110) });
  }
  return scored.sort((a, b) => b.score - a.score);
}

/** Splits `text` into DOM nodes, with each search term wrapped in a `<mark>`. */
function marked(text, words) {
  // With the flag `u`, it is an error to escape any other character.
  const literals = words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  const pattern = new RegExp(`(${literals.join("|")})`, "giu");
  return text.split(pattern).map((part, position) => {
    if (position % 2 === 0) return part;
    const mark = document.createElement("mark");
    mark.textContent = part;
    return mark;
  });
}

function resultItem({ address, chapter, section, excerpt }, words) {
  const small = document.createElement("small");
  small.append(...marked(excerpt, words));
  const link = document.createElement("a");
  link.href = address;
  link.append(chapter.endsWith(section) ? chapter : `${section} · ${chapter}`, small);
  const item = document.createElement("li");
  item.append(link);
  return item;
}

/** Splits a query into words. Text in double quotes or backticks counts as one word. */
function wordsOf(query) {
  const terms = query.toLowerCase().replace(/\s+/g, " ").matchAll(/"([^"]+)"|`([^`]+)`|\S+/g);
  return [...terms].map(([word, quoted, code]) => quoted ?? code ?? word);
}

function describeCount(count) {
  if (count === 0) return "No section contains all of these words.";
  if (count === 1) return "1 section";
  return count > MAX_RESULTS ? `The best ${MAX_RESULTS} of ${count} sections` : `${count} sections`;
}

async function show() {
  const query = field.value;
  const words = wordsOf(query);
  found.hidden = words.length === 0;
  chapters.hidden = !found.hidden;
  found.replaceChildren();
  summary.textContent = "";
  if (words.length === 0) return;

  const hasIndex = await index();
  if (field.value !== query) return;
  if (!hasIndex) {
    summary.textContent = "The search index, search.js, could not be loaded.";
    return;
  }
  const results = search(words);
  summary.textContent = describeCount(results.length);
  found.replaceChildren(...results.slice(0, MAX_RESULTS).map((result) => resultItem(result, words)));
}

function endSearch() {
  field.value = "";
  show();
}

/** The arrow keys move between the field and the results, and Escape ends the search. */
function pressInSearch(event) {
  const stops = [field, ...found.querySelectorAll("a")];
  const position = stops.indexOf(event.target);
  if (event.key === "ArrowDown") stops[position + 1]?.focus();
  else if (event.key === "ArrowUp") stops[position - 1]?.focus();
  else if (event.key === "Enter" && event.target === field) show().then(() => found.querySelector("a")?.click());
  else if (event.key === "Escape") {
    field.focus();
    endSearch();
  } else return;
  event.preventDefault();
}

field.hidden = false;
field.addEventListener("focus", index);
field.addEventListener("input", show);
field.addEventListener("keydown", pressInSearch);
found.addEventListener("keydown", pressInSearch);
// A result on the current page does not reload it, so the list must close, and pass the focus to the section.
for (const heading of document.querySelectorAll("article :is(h1, h2, h3, h4, h5, h6)")) heading.tabIndex = -1;
found.addEventListener("click", (event) => {
  if (event.target.closest("a") && !event.ctrlKey && !event.metaKey) endSearch();
});

// Speech input can trigger a shortcut of one character by accident, so the reader can turn it off (WCAG 2.1.4).
shortcut.parentElement.hidden = false;
try {
  shortcut.checked = localStorage.getItem("book-shortcut") !== "false";
  shortcut.addEventListener("change", () => localStorage.setItem("book-shortcut", shortcut.checked));
} catch {
  // Without local storage, the choice lasts only for this page.
}
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target === field || !shortcut.checked) return;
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
