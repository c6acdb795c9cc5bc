"use strict";
// Navigates the slides step by step. A step reveals a timestamp of a run, or an answer.

/** In a narrower window than this, in CSS pixels, slides flow instead of being scaled. */
const MIN_SCALED_WIDTH = 1000;
/** The smallest font size of a figure, in pixels. Lines that are too long at this size wrap. */
const MIN_FIGURE_SIZE = 14;

const slides = [...document.querySelectorAll("section")];
const stage = document.querySelector("main");
const footer = document.body.appendChild(document.createElement("footer"));
const notes = document.body.appendChild(document.createElement("div"));
notes.id = "notes";
const counter = document.createElement("span");
let slideIndex = 0;
let step = 0;
let speaker;

/** Returns the y coordinate of each timestamp in the slide's diagram, followed by the diagram's height. */
const cuts = (slide) => slide.querySelector(".run")?.dataset.cuts.split(" ").map(Number) ?? [];
/** Returns the index of a slide's last step. A diagram's first timestamp is visible at step 0. */
const last = (slide) => Math.max(slide.querySelectorAll(".step").length, cuts(slide).length - 2, 0);

const overflows = (element) => element.scrollHeight > element.clientHeight || element.scrollWidth > element.clientWidth;

/** Gives a figure the largest font size at which it fits, and returns whether there is one. */
function fitFigure(figure) {
  // A wrapped figure stays small, so that only its longest lines wrap.
  const largest = figure.classList.contains("wrapped") ? 18 : 24;
  for (let size = largest; size >= MIN_FIGURE_SIZE; size -= 0.5) {
    figure.style.fontSize = `${size}px`;
    if (!overflows(figure)) return true;
  }
  return false;
}

/** Chooses the largest font sizes at which each slide's text and diagram fit. */
function fit() {
  for (const slide of slides) {
    const body = slide.querySelector(".body");
    const figure = slide.querySelector(".figure");
    if (slide.classList.contains("title")) continue;
    if (!figure) {
      for (let size = 32; size > 12; size--) {
        body.style.fontSize = `${size}px`;
        if (body.scrollHeight <= body.clientHeight) break;
      }
      continue;
    }
    body.style.fontSize = "23px";
    if (!fitFigure(figure) && figure.scrollWidth > figure.clientWidth) {
      figure.classList.add("wrapped");
      fitFigure(figure);
    }
    // The text gets the room that the figure does not need.
    for (let size = 30; size >= 23; size--) {
      body.style.fontSize = `${size}px`;
      if (figure.scrollHeight <= figure.clientHeight) break;
    }
  }
}

/** Returns the height of a diagram's header and of each cut, as displayed. */
const scaledCuts = (slide) => {
  const run = slide.querySelector(".run");
  return cuts(slide).map((height) => (height * run.querySelector("img").clientWidth) / Number(run.dataset.width));
};

/** Shows the timestamps `first` to `last` of a slide's diagram, below the node names. */
function crop(slide, first, last) {
  const run = slide.querySelector(".run");
  const heights = scaledCuts(slide);
  const [head, whole] = [heights[0], heights.at(-1)];
  if (!run.querySelector(".head")) {
    const above = run.querySelector("img").cloneNode();
    above.className = "head";
    above.alt = "";
    run.append(above);
  }
  const [rows, above] = run.querySelectorAll("img");
  above.style.clipPath = `inset(0 0 ${whole - head}px 0)`;
  rows.style.clipPath = `inset(${heights[first]}px 0 ${whole - heights[last + 1]}px 0)`;
  rows.style.transform = `translateY(${head - heights[first]}px)`;
}

/** Returns whether the timestamps `first` to `last` of a slide's diagram fit on the slide together. */
function fitsOnSlide(slide, first, last) {
  const heights = scaledCuts(slide);
  return heights[0] + heights[last + 1] - heights[first] <= slide.querySelector(".run").clientHeight;
}

/** Reveals a diagram up to the current step, scrolling by whole timestamps to keep the latest one in view. */
function draw(slide) {
  if (!slide.querySelector(".run")) return;
  let first = 0;
  while (first < step && !fitsOnSlide(slide, first, step)) first++;
  crop(slide, first, step);
}

/** Adds copies of each slide with a diagram, which appear only in print and together show every timestamp. */
function paginateDiagrams() {
  for (const slide of slides.filter((slide) => slide.querySelector(".run"))) {
    const count = cuts(slide).length - 1;
    for (let first = 0, last = 0; first < count; first = last = last + 1) {
      while (last + 1 < count && fitsOnSlide(slide, first, last + 1)) last++;
      const page = slide.cloneNode(true);
      slide.before(page);
      crop(page, first, last);
    }
    slide.classList.add("screen-only");
  }
}

function show() {
  const slide = slides[slideIndex];
  if (!slide.classList.contains("now")) {
    if (stage.contains(document.activeElement)) stage.focus({ preventScroll: true });
    scrollTo(0, 0);
  }
  slides.forEach((element) => element.classList.toggle("now", element === slide));
  slide.querySelectorAll(".step").forEach((element, number) => element.classList.toggle("seen", number < step));
  draw(slide);
  for (const block of slide.querySelectorAll("pre, table, .run")) {
    if (getComputedStyle(block).overflowX === "auto" && overflows(block)) block.tabIndex = 0;
  }
  counter.textContent = `${slideIndex + 1} / ${slides.length}`;
  const next = slides[slideIndex + 1]?.querySelector("h1, h2").lastChild.textContent;
  notes.innerHTML = `${slide.querySelector("aside").innerHTML}${next ? `<p><small>next: ${new Option(next).innerHTML}</small></p>` : ""}`;
  if (speaker && !speaker.closed) speaker.document.body.innerHTML = `<h2>${counter.textContent}</h2>${notes.innerHTML}`;
  history.replaceState(null, "", `#${slideIndex + 1}.${step}`);
}

function go(direction) {
  const to = step + direction;
  if (to >= 0 && to <= last(slides[slideIndex])) {
    step = to;
  } else if (slides[slideIndex + direction]) {
    slideIndex += direction;
    step = direction > 0 ? 0 : last(slides[slideIndex]);
  }
  show();
}

function jump(to) {
  slideIndex = Math.min(Math.max(to, 0), slides.length - 1);
  step = 0;
  show();
}

/** Opens the notes in a separate window, for the speaker's screen. */
function openNotes() {
  speaker = window.open("", "notes", "popup,width=760,height=640");
  if (!speaker) return;
  speaker.document.documentElement.lang = "en";
  speaker.document.head.innerHTML = "<title>Notes</title><style>.figure-description { display: none; } body { font: 20px/1.5 system-ui, sans-serif; margin: 24px; color-scheme: light dark; }</style>";
  speaker.onkeydown = press;
  show();
}

function toggleNotes() {
  notesButton.setAttribute("aria-pressed", String(document.body.classList.toggle("noted")));
  size();
}

/** Returns whether a key keeps its usual meaning for the focused element, instead of being a shortcut. */
function keepsDefault({ key, target }) {
  // A letter acts only while the slide itself has the focus (WCAG 2.1.4).
  if (/^[a-z]$/.test(key)) return target !== stage;
  if (key === "Enter" || key === " ") return target.matches("a, button");
  if (target.matches("#notes, pre, table, .run") && overflows(target)) return true;
  const scrollsWindow = ["ArrowDown", "ArrowUp"].includes(key) && document.body.classList.contains("flowing");
  return scrollsWindow && overflows(document.documentElement);
}

function press(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || keepsDefault(event)) return;
  const action = {
    ArrowRight: () => go(1), ArrowDown: () => go(1), PageDown: () => go(1), " ": () => go(event.shiftKey ? -1 : 1), Enter: () => go(1),
    ArrowLeft: () => go(-1), ArrowUp: () => go(-1), PageUp: () => go(-1), Backspace: () => go(-1),
    Home: () => jump(0), End: () => jump(slides.length - 1),
    n: toggleNotes,
    s: openNotes,
    f: () => (document.fullscreenElement ? document.exitFullscreen() : document.documentElement.requestFullscreen()),
  }[event.key];
  if (!action) return;
  event.preventDefault();
  action();
}

function size() {
  document.body.classList.toggle("flowing", innerWidth < MIN_SCALED_WIDTH);
  const availableHeight = innerHeight * (document.body.classList.contains("noted") ? 0.7 : 1);
  const scale = Math.min(innerWidth / 1280, availableHeight / 720);
  stage.style.transform = `scale(${scale}) translate(-50%, -50%)`;
  stage.style.top = `${availableHeight / 2}px`;
}

function button(text, label, action) {
  const element = document.createElement("button");
  element.textContent = text;
  element.setAttribute("aria-label", label);
  element.addEventListener("click", action);
  return element;
}

const notesButton = button("Notes", "Notes", toggleNotes);
notesButton.setAttribute("aria-pressed", "false");
footer.append(notesButton, button("←", "Previous step", () => go(-1)), counter, button("→", "Next step", () => go(1)));
stage.tabIndex = notes.tabIndex = 0;
stage.setAttribute("aria-live", "polite");
addEventListener("keydown", press);
addEventListener("resize", () => {
  size();
  show();
});
stage.addEventListener("click", (event) => { if (!event.target.closest("a") && !String(getSelection())) go(1); });
const [slide, at] = location.hash.slice(1).split(".").map(Number);
if (slide > 0) {
  slideIndex = Math.min(slide, slides.length) - 1;
  step = Math.min(at || 0, last(slides[slideIndex]));
}
// Measure the slides at their fixed size, before they may flow.
fit();
paginateDiagrams();
size();
show();
stage.focus({ preventScroll: true });
