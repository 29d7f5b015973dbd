// Copies the elements marked with data-live from a newer copy of the page.
//
// A change is held back if it would move the row under the pointer, or remove the focused row. While rows are selected,
// none are added or removed. A button such as "12 new" then offers what was held back.

const ROW = "[data-live] :is(tbody tr, li)";
const FOCUSABLE = "a, button, input, summary, [tabindex]";
const IN_USE = `:active, :is(input:not([type=checkbox]), select, textarea):focus, details[open] form,
  [data-edited]:not(details *, [name=ids])`;
const SELECTED = "[name=ids]:checked";

export const regions = [...document.querySelectorAll("[data-live]")];
const shownHtml = new Map(regions.map((region) => [region, region.innerHTML]));
const heldBack = new Map();
const button = document.getElementById("show-updates");
let pointer;

export function updateRegions(page) {
  document.title = page.title;
  heldBack.clear();
  for (const region of regions) {
    const fresh = page.getElementById(region.id);
    if (!fresh || fresh.innerHTML === shownHtml.get(region) || isInUse(region)) continue;
    if (!region.querySelector(SELECTED) && replaceUnlessRowsMove(region, fresh)) {
      shownHtml.set(region, fresh.innerHTML);
    } else {
      shownHtml.delete(region);
      if (!updateRows(region, fresh)) heldBack.set(region, fresh);
    }
  }
  updateButton();
}

function isInUse(region) {
  const selection = getSelection();
  return region.querySelector(IN_USE) || (!selection.isCollapsed && selection.containsNode(region, true));
}

// Updates the rows where they are, and marks those that have left the list.
// Returns true if the region is now up to date.
function updateRows(region, fresh) {
  const freshRows = rowsOf(fresh);
  for (const [key, row] of rowsOf(region)) {
    const freshRow = freshRows.get(key);
    row.classList.toggle("outdated", !freshRow);
    if (freshRow && freshRow.innerHTML !== row.innerHTML) replaceUnlessRowsMove(row, freshRow);
  }
  return region.textContent === fresh.textContent;
}

function updateButton() {
  let count = 0;
  for (const [region, fresh] of heldBack) {
    const shown = rowsOf(region);
    count += [...rowsOf(fresh).keys()].filter((key) => !shown.has(key)).length;
  }
  button.textContent = count > 0 ? `${count} new` : "Show changes";
  button.hidden = heldBack.size === 0;
}

// Only the browser's layout knows what will move. So make the change, and undo it before it is painted.
function replaceUnlessRowsMove(element, fresh) {
  const before = rowsInUse();
  const children = [...element.childNodes];
  const focused = document.activeElement;
  replace(element, fresh);
  if (rowsInUse().every((row, index) => !before[index] || row === before[index])) return true;
  element.replaceChildren(...children);
  focused.focus({ preventScroll: true });
  return false;
}

// Two strings to compare: the key and position of the row under the pointer, and the key of the focused row.
function rowsInUse() {
  const pointed = pointer && document.elementFromPoint(pointer.clientX, pointer.clientY)?.closest(ROW);
  const focused = document.activeElement.closest(ROW);
  return [
    pointed && `${rowKey(pointed)} ${Math.round(pointed.getBoundingClientRect().top)}`,
    focused && rowKey(focused),
  ];
}

// Keeps the focus, the selected rows, and the state of each <details> that has an id.
function replace(element, fresh) {
  const copy = fresh.cloneNode(true);
  const focused = element.contains(document.activeElement) && focusKey(document.activeElement);
  const selected = [...element.querySelectorAll(SELECTED)].map((box) => box.value);
  for (const box of copy.querySelectorAll("[name=ids]")) box.checked = selected.includes(box.value);
  for (const details of copy.querySelectorAll("details[id]")) {
    details.open = document.getElementById(details.id)?.open ?? details.open;
  }
  element.replaceChildren(...copy.childNodes);
  if (!focused) return;
  const successor = [...element.querySelectorAll(FOCUSABLE)].find((candidate) => focusKey(candidate) === focused);
  successor?.focus({ preventScroll: true });
}

function rowsOf(region) {
  return new Map([...region.querySelectorAll(ROW)].map((row) => [rowKey(row), row]));
}

function rowKey(row) {
  return row.id || row.querySelector("a")?.getAttribute("href") || row.firstElementChild?.textContent;
}

function focusKey(element) {
  return `${rowKey(element.closest(`[id], ${ROW}`))} ${element.getAttribute("href") ?? element.textContent}`;
}

button.addEventListener("click", () => {
  for (const [region, fresh] of heldBack) replace(region, fresh);
  heldBack.clear();
  updateButton();
});
document.addEventListener("input", (event) => event.target.toggleAttribute("data-edited", true));
document.addEventListener("pointerover", (event) => (pointer = event));
document.addEventListener("pointermove", (event) => (pointer = event));
document.documentElement.addEventListener("mouseleave", () => (pointer = null));
