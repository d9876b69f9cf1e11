// Keeps a mouse selection within the pane in which it began, and copies its text without borders and wrapping.
//
// A span's `data-pane` is the number of borders to its left: 1 in the first pane of a row, 3 in the second, and so on.

const BORDER = "│";
const MARGIN = /^[ ▸★]*/; // the indent, with the cursor and the mark of a pin
const HANGING_INDENT_MIN = 2;

const rows = document.getElementById("rows");

/** Set `data-pane` on the spans of a row that are inside a pane. */
export function markPanes(spans) {
  if (!spans[0]?.textContent.startsWith(BORDER)) return;
  let borders = 0;
  for (const span of spans) {
    const count = span.textContent.split(BORDER).length - 1;
    if (count === 0) span.dataset.pane = borders;
    borders += count;
  }
}

/** Allow selecting only the pane that contains the element `start`, or everything if it is in no pane. */
export function confineSelection(start) {
  if (start?.dataset.pane) rows.dataset.pane = start.dataset.pane;
  else delete rows.dataset.pane;
}

/** Handle the copy event of a selection that began in a pane, or whose rows have no borders. */
export function copyPaneText(event) {
  const selection = getSelection();
  if (selection.isCollapsed) return;
  const range = selection.getRangeAt(0);
  const { pane } = rows.dataset;
  const selectedRows = [...rows.children].filter((row) => range.intersectsNode(row));
  if (!pane && (!selectedRows.length || selectedRows.some((row) => row.textContent.includes(BORDER)))) return;
  const lines = selectedRows
    .map((row) => [...(pane ? row.querySelectorAll(`[data-pane="${pane}"]`) : row.children)])
    .filter((spans) => spans.some((span) => range.intersectsNode(span)))
    .map((spans) => ({
      whole: spans.map((span) => span.textContent).join(""),
      selected: spans.map((span) => selectedText(span, range)).join("").replace(MARGIN, "").trimEnd(),
    }));
  event.clipboardData.setData("text/plain", unwrap(lines));
  event.preventDefault();
}

function selectedText(span, range) {
  if (!range.intersectsNode(span)) return "";
  const end = range.endContainer === span.firstChild ? range.endOffset : undefined;
  return span.textContent.slice(range.startContainer === span.firstChild ? range.startOffset : 0, end);
}

/** Join the lines. A line with a hanging indent continues the previous one if its first word did not fit there. */
function unwrap(lines) {
  const indentOf = (line) => MARGIN.exec(line.whole)[0].length;
  const leastIndent = Math.min(...lines.map(indentOf));
  const separators = lines.map((line, index) => {
    if (index === 0) return "";
    const previous = lines[index - 1].whole;
    const room = previous.length - previous.trimEnd().length;
    const [word] = line.whole.trim().split(" ");
    // Most panes keep a margin of two cells on the right.
    if (indentOf(line) < leastIndent + HANGING_INDENT_MIN || !word || word.length + 2 < room) return "\n";
    return room === 0 && !previous.trim().includes(" ") ? "" : " "; // a word that is longer than a row was split
  });
  return lines.map((line, index) => separators[index] + line.selected).join("").trim();
}
