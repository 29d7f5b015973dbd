// Shortcuts: "/" goes to the search, "j" and "k" to the next and previous row, and "x" selects the row.

const TEXT_FIELD = "input:not([type=checkbox]), select, textarea";
const SHORTCUTS = {
  "/": () => document.getElementById("search")?.select(),
  j: () => moveFocus(1),
  k: () => moveFocus(-1),
  x: () => document.activeElement.closest("tr")?.querySelector("[name=ids]")?.click(),
};

function moveFocus(step) {
  const rows = [...document.querySelectorAll("tbody tr:has(a)")];
  rows[rows.indexOf(document.activeElement.closest("tr")) + step]?.querySelector("a").focus();
}

document.addEventListener("keydown", (event) => {
  if (localStorage.getItem("shortcuts") === "off") return;
  const shortcut = SHORTCUTS[event.key];
  if (!shortcut || event.ctrlKey || event.metaKey || event.altKey || event.target.matches(TEXT_FIELD)) return;
  event.preventDefault();
  shortcut();
});

const useShortcuts = document.getElementById("use-shortcuts");
if (useShortcuts) {
  useShortcuts.closest("section").hidden = false;
  useShortcuts.checked = localStorage.getItem("shortcuts") !== "off";
  useShortcuts.addEventListener("change", () => localStorage.setItem("shortcuts", useShortcuts.checked ? "on" : "off"));
}

const selectPage = document.getElementById("select-page");
if (selectPage) {
  selectPage.parentElement.hidden = false;
  selectPage.addEventListener("change", () => {
    for (const box of document.querySelectorAll("[name=ids]")) box.checked = selectPage.checked;
  });
}
