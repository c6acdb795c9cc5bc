"use strict";
// Gives code a copy button, and lets the keyboard scroll the blocks that are wider than the page.

/** How long a copy button shows its result, in milliseconds. */
const COPY_RESULT_MS = 2000;

/** Returns what the button of a block copies: only the commands of a session, and nothing of output or a figure. */
function textToCopy(block) {
  const commands = [...block.querySelectorAll("b")];
  if (commands.length > 0) return commands.map((command) => command.textContent).join("");
  if (block.matches(".figure-description + pre")) return "";
  if (block.querySelector(".language-text, .language-console, .language-mininet")) return "";
  return block.textContent;
}

/** Copies `text`, and returns whether that worked. A site without HTTPS has no Clipboard API. */
async function copyText(text) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    const focused = document.activeElement;
    const area = document.createElement("textarea");
    area.style = "position: fixed; top: 0; opacity: 0";
    area.value = text;
    document.body.append(area);
    area.select();
    const isCopied = document.execCommand("copy");
    area.remove();
    focused.focus();
    return isCopied;
  }
}

function addCopyButton(block) {
  // A final newline would make a terminal run the command as soon as it is pasted.
  const text = textToCopy(block).trimEnd();
  if (text === "") return;

  const button = document.createElement("button");
  button.type = "button";
  button.className = "copy";
  button.textContent = "Copy";
  button.setAttribute("aria-live", "polite");
  button.addEventListener("click", async () => {
    button.textContent = (await copyText(text)) ? "Copied" : "Not copied";
    setTimeout(() => (button.textContent = "Copy"), COPY_RESULT_MS);
  });

  const listing = document.createElement("div");
  listing.className = "listing";
  block.replaceWith(listing);
  listing.append(block, button);
}

/** Puts those of `blocks` that scroll into the tab order. */
function updateTabStops(blocks) {
  const scrolling = new Set(blocks.filter((block) => block.scrollWidth > block.clientWidth));
  for (const block of blocks) {
    if (scrolling.has(block)) block.tabIndex = 0;
    else if (block !== document.activeElement) block.removeAttribute("tabindex");
  }
}

document.querySelectorAll("pre").forEach(addCopyButton);

const wideBlocks = [...document.querySelectorAll("pre, .wide")];
const blockSizes = new ResizeObserver((entries) => updateTabStops(entries.map((entry) => entry.target)));
for (const block of wideBlocks) blockSizes.observe(block);
updateTabStops(wideBlocks);
