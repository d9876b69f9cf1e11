// Displays frames (see tui/browser/frames.py) on a grid of cells that fills the window.
//
// A canvas has the backgrounds and the characters of glyphs.js. The text is in elements above it, so that it can be
// selected, searched and read by a screen reader. Text from the server is only ever assigned to `textContent`.

import { drawGlyph, isDrawn } from "./glyphs.js";
import { markPanes } from "./selection.js";

const ATTRIBUTES = ["bold", "dim", "italic", "underline", "strike"];
const DIM = 1 << 1;
const REVERSE = 1 << 5;
const DIM_OPACITY = 0.6;
// The height of a cell, as a multiple of its width.
const ASPECT_MIN = 1.9;
const ASPECT_MAX = 2.2;
// Cells are laid out at least this wide and then scaled down, because browsers enforce a minimum font size.
const CELL_WIDTH_MIN_PX = 6;
// The cell width for which an interactive screen is requested. It shrinks so that a standard terminal fits, but only
// down to a font of about 12 px. A phone gets fewer cells instead.
const PREFERRED_CELL_WIDTH_PX = 9;
const READABLE_CELL_WIDTH_PX = 7.5;
const PREFERRED_ASPECT = 2;
const STANDARD_SIZE = { columns: 80, rows: 24 };

const cssColour = (rgb) => `#${rgb.toString(16).padStart(6, "0")}`;

export class Screen {
  #viewport = document.getElementById("viewport");
  #element = document.getElementById("screen");
  #rowElements = document.getElementById("rows");
  #canvas = document.getElementById("graphics");
  #context = this.#canvas.getContext("2d");
  #frame = null;
  #rows = [];
  #changedRows = new Set();
  #cell = { width: 0, height: 0 }; // in device pixels
  #needsLayout = true;
  #isPaintScheduled = false;

  constructor() {
    const layOutAgain = () => {
      this.#needsLayout = true;
      this.#schedulePaint();
    };
    new ResizeObserver(layOutAgain).observe(this.#viewport);
    window.addEventListener("resize", layOutAgain); // also reports a change of the pixel ratio
  }

  /** Apply a frame message. A hidden tab only stores the rows, and paints them when it becomes visible. */
  update(frame) {
    const keys = ["columns", "rows", "foreground", "background"];
    this.#needsLayout ||= keys.some((key) => frame[key] !== this.#frame?.[key]);
    this.#frame = frame;
    this.#rows.length = frame.rows;
    for (const [y, runs] of frame.changed) {
      this.#rows[y] = runs;
      this.#changedRows.add(y);
    }
    this.#schedulePaint();
  }

  /** Return the number of columns and rows that fit the window at a comfortable font size. */
  preferredSize() {
    const width = this.#viewport.clientWidth;
    const height = this.#viewport.clientHeight / PREFERRED_ASPECT;
    const fitting = Math.floor(Math.min(width / STANDARD_SIZE.columns, height / STANDARD_SIZE.rows));
    const cell = Math.max(READABLE_CELL_WIDTH_PX, Math.min(PREFERRED_CELL_WIDTH_PX, fitting));
    return { columns: Math.floor(width / cell), rows: Math.floor(height / cell) };
  }

  /** Return the displayed height of a row, in CSS pixels. */
  rowHeight() {
    return this.#canvas.getBoundingClientRect().height / this.#frame.rows;
  }

  /** Return the cell under the pointer of a mouse event, or null if it is outside the screen. */
  cellAt(event) {
    if (this.#frame === null) return null;
    const box = this.#canvas.getBoundingClientRect();
    const column = Math.floor(((event.clientX - box.left) / box.width) * this.#frame.columns);
    const row = Math.floor(((event.clientY - box.top) / box.height) * this.#frame.rows);
    const isInside = column >= 0 && column < this.#frame.columns && row >= 0 && row < this.#frame.rows;
    return isInside ? { column, row } : null;
  }

  #schedulePaint() {
    if (this.#isPaintScheduled || this.#frame === null) return;
    this.#isPaintScheduled = true;
    requestAnimationFrame(() => {
      this.#isPaintScheduled = false;
      if (this.#needsLayout) this.#layOut();
      for (const y of this.#changedRows) this.#paintRow(y);
      this.#changedRows.clear();
    });
  }

  /** Choose the largest cell of whole device pixels that fits, and centre the screen. */
  #layOut() {
    const { columns, rows, foreground, background } = this.#frame;
    const ratio = window.devicePixelRatio;
    const availableWidth = this.#viewport.clientWidth * ratio;
    const availableHeight = this.#viewport.clientHeight * ratio;
    const fittingHeight = Math.floor(availableHeight / rows);
    const fittingWidth = Math.floor(Math.min(availableWidth / columns, fittingHeight / ASPECT_MIN));
    const width = Math.max(fittingWidth, Math.ceil(CELL_WIDTH_MIN_PX * ratio));
    const height = Math.max(Math.ceil(width * ASPECT_MIN), Math.min(fittingHeight, Math.floor(width * ASPECT_MAX)));
    const scale = Math.min(1, availableWidth / (width * columns), availableHeight / (height * rows));
    const left = Math.floor((availableWidth - width * columns * scale) / 2) / ratio;
    const top = Math.floor((availableHeight - height * rows * scale) / 2) / ratio;
    this.#cell = { width, height };
    this.#canvas.width = width * columns;
    this.#canvas.height = height * rows;
    this.#canvas.style.width = `${(width * columns) / ratio}px`;
    this.#canvas.style.height = `${(height * rows) / ratio}px`;
    this.#element.style.transform = `translate(${left}px, ${top}px) scale(${scale})`;
    this.#element.style.setProperty("--cell-height", `${height / ratio}px`);
    this.#fitFont(width / ratio);
    document.documentElement.style.setProperty("--foreground", cssColour(foreground));
    document.documentElement.style.setProperty("--background", cssColour(background));
    this.#rowElements.replaceChildren(...Array.from({ length: rows }, () => document.createElement("div")));
    this.#changedRows = new Set(this.#rows.keys());
    this.#needsLayout = false;
  }

  /** Set the font size and letter spacing so that a character advances by exactly one cell. */
  #fitFont(cellWidthPx) {
    const probe = document.createElement("span");
    probe.textContent = "0".repeat(200);
    probe.style.position = "absolute";
    this.#element.append(probe);
    const measureAdvance = (fontSizePx) => {
      this.#element.style.fontSize = `${fontSizePx}px`;
      return probe.offsetWidth / probe.textContent.length;
    };
    const advancePx = measureAdvance((100 * cellWidthPx) / measureAdvance(100));
    this.#element.style.setProperty("--letter-spacing", `${cellWidthPx - advancePx}px`);
    probe.remove();
  }

  #paintRow(y) {
    const { width, height } = this.#cell;
    const context = this.#context;
    const spans = [];
    let column = 0;
    context.clearRect(0, y * height, this.#canvas.width, height);
    for (const [text, foreground, background, attributes, graphemeWidth] of this.#rows[y] ?? []) {
      const colours = [
        cssColour(foreground < 0 ? this.#frame.foreground : foreground),
        cssColour(background < 0 ? this.#frame.background : background),
      ];
      const [textColour, fillColour] = attributes & REVERSE ? colours.reverse() : colours;
      const pieces = graphemeWidth === undefined ? splitRun(text) : [{ text, kind: "glyph", cells: graphemeWidth }];
      context.fillStyle = fillColour;
      context.fillRect(column * width, y * height, pieces.reduce((sum, { cells }) => sum + cells, 0) * width, height);
      context.fillStyle = textColour;
      context.globalAlpha = attributes & DIM ? DIM_OPACITY : 1;
      for (const piece of pieces) {
        if (piece.kind === "drawn") {
          [...piece.text].forEach((character, offset) => {
            drawGlyph(context, character, { x: (column + offset) * width, y: y * height, width, height });
          });
        }
        spans.push(this.#createSpan(piece, textColour, attributes));
        column += piece.cells;
      }
      context.globalAlpha = 1;
    }
    markPanes(spans);
    replaceChangedSpans(this.#rowElements.children[y], spans);
  }

  #createSpan({ text, kind, cells }, colour, attributes) {
    const span = document.createElement("span");
    span.textContent = text;
    span.className = [kind, ...ATTRIBUTES.filter((_, bit) => attributes & (1 << bit))].join(" ");
    span.style.width = `${(cells * this.#cell.width) / window.devicePixelRatio}px`;
    if (kind !== "drawn") span.style.color = colour;
    return span;
  }
}

/** Split a run of one-cell characters into ASCII text, drawn characters, and single glyphs of uncertain width. */
function splitRun(text) {
  const pieces = [];
  for (const character of text) {
    let kind = "ascii";
    if (character > "~") kind = isDrawn(character) ? "drawn" : "glyph";
    const last = pieces.at(-1);
    if (kind !== "glyph" && last?.kind === kind) {
      last.text += character;
      last.cells += 1;
    } else {
      pieces.push({ text: character, kind, cells: 1 });
    }
  }
  return pieces;
}

/** Update a row, but keep its unchanged elements so that a text selection in them survives. */
function replaceChangedSpans(row, spans) {
  if (row === undefined) return;
  while (row.children.length > spans.length) row.lastChild.remove();
  spans.forEach((span, index) => {
    const old = row.children[index];
    if (old === undefined) row.append(span);
    else if (!old.isEqualNode(span)) old.replaceWith(span);
  });
}
