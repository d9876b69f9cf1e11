// Draws box-drawing, block and braille characters on a canvas. Fonts leave gaps between these characters, or lack them.

// The weights of a character's left, right, upper and lower arm: 0 for none, 1 for light and 2 for heavy.
const ARMS = {
  "─": "1100", "━": "2200", "│": "0011", "┃": "0022", "┌": "0101", "┏": "0202", "┐": "1001", "┓": "2002",
  "└": "0110", "┗": "0220", "┘": "1010", "┛": "2020", "├": "0111", "┣": "0222", "┤": "1011", "┫": "2022",
  "┬": "1101", "┳": "2202", "┴": "1110", "┻": "2220", "┼": "1111", "╋": "2222", "┿": "2211", "╂": "1122",
  "┝": "0211", "┥": "2011", "┠": "0122", "┨": "1022", "┯": "2201", "┷": "2210", "╴": "1000", "╶": "0100",
  "╵": "0010", "╷": "0001", "╸": "2000", "╺": "0200", "╹": "0020", "╻": "0002", "╼": "1200", "╾": "2100",
  "┸": "1120", "┰": "1102", "╽": "0012", "╿": "0021",
};
// The horizontal and vertical direction of a rounded corner's arms.
const CORNERS = { "╭": [1, 1], "╮": [-1, 1], "╰": [1, -1], "╯": [-1, -1] };
// Whether a dashed line is vertical, its number of dashes, and its weight.
const DASHES = {
  "╌": [false, 2, 1], "╍": [false, 2, 2], "┄": [false, 3, 1], "┅": [false, 3, 2], "┈": [false, 4, 1], "┉": [false, 4, 2],
  "╎": [true, 2, 1], "╏": [true, 2, 2], "┆": [true, 3, 1], "┇": [true, 3, 2], "┊": [true, 4, 1], "┋": [true, 4, 2],
};
// The filled quadrants of U+2596 to U+259F, as bits: upper left, upper right, lower left, lower right.
const QUADRANTS = [4, 8, 1, 13, 9, 7, 11, 2, 6, 14];
// The column and row of each braille dot, from the lowest bit.
const DOTS = [[0, 0], [0, 1], [0, 2], [1, 0], [1, 1], [1, 2], [0, 3], [1, 3]];

const isBlock = (code) => code >= 0x2580 && code <= 0x259f;
const isBraille = (code) => code >= 0x2800 && code <= 0x28ff;

/** Return whether `drawGlyph` supports a character. */
export function isDrawn(character) {
  const code = character.codePointAt(0);
  return character in ARMS || character in CORNERS || character in DASHES || isBlock(code) || isBraille(code);
}

/** Draw a character in the context's fill colour. `cell` has `x`, `y`, `width` and `height` in whole pixels. */
export function drawGlyph(context, character, cell) {
  const code = character.codePointAt(0);
  if (isBlock(code)) drawBlock(context, code, cell);
  else if (isBraille(code)) drawBraille(context, code, cell);
  else if (character in CORNERS) drawCorner(context, CORNERS[character], cell);
  else if (character in DASHES) drawDashes(context, DASHES[character], cell);
  else drawArms(context, [...ARMS[character]].map(Number), cell);
}

// A light line has two pixels in the 12-pixel cell of an exported page. With one, it fades in curves and when scaled.
const thickness = (cell, weight) => weight * Math.max(1, Math.round(cell.width / 8));
const centred = (length, size) => Math.floor((length - size) / 2);

function drawArms(context, weights, cell) {
  const { x, y, width, height } = cell;
  const [left, right, up, down] = weights.map((weight) => thickness(cell, weight));
  // Each arm extends across the widest perpendicular arm, so that corners are closed.
  const vertical = Math.max(up, down);
  const horizontal = Math.max(left, right);
  const startX = centred(width, vertical);
  const startY = centred(height, horizontal);
  context.fillRect(x, y + centred(height, left), startX + vertical, left);
  context.fillRect(x + startX, y + centred(height, right), width - startX, right);
  context.fillRect(x + centred(width, up), y, up, startY + horizontal);
  context.fillRect(x + centred(width, down), y + startY, down, height - startY);
}

function drawCorner(context, [directionX, directionY], cell) {
  const { x, y, width, height } = cell;
  const line = thickness(cell, 1);
  const centreX = x + centred(width, line) + line / 2;
  const centreY = y + centred(height, line) + line / 2;
  const endX = directionX > 0 ? x + width : x;
  context.strokeStyle = context.fillStyle;
  context.lineWidth = line;
  context.beginPath();
  context.moveTo(centreX, directionY > 0 ? y + height : y);
  context.arcTo(centreX, centreY, endX, centreY, Math.abs(endX - centreX));
  context.lineTo(endX, centreY);
  context.stroke();
}

function drawDashes(context, [isVertical, count, weight], cell) {
  const { x, y, width, height } = cell;
  const line = thickness(cell, weight);
  const period = (isVertical ? height : width) / count;
  const length = Math.max(1, Math.round(period * 0.6));
  for (let dash = 0; dash < count; dash++) {
    const start = Math.round(period * (dash + 0.2));
    if (isVertical) context.fillRect(x + centred(width, line), y + start, line, length);
    else context.fillRect(x + start, y + centred(height, line), length, line);
  }
}

function drawBlock(context, code, { x, y, width, height }) {
  // The arguments are in eighths of the cell.
  const fill = (left, top, right, bottom) => {
    const [startX, endX] = [left, right].map((eighths) => Math.round((width * eighths) / 8));
    const [startY, endY] = [top, bottom].map((eighths) => Math.round((height * eighths) / 8));
    context.fillRect(x + startX, y + startY, endX - startX, endY - startY);
  };
  if (code === 0x2580) fill(0, 0, 8, 4);
  else if (code <= 0x2588) fill(0, 0x2588 - code, 8, 8);
  else if (code <= 0x258f) fill(0, 0, 0x2590 - code, 8);
  else if (code === 0x2590) fill(4, 0, 8, 8);
  else if (code <= 0x2593) {
    const alpha = context.globalAlpha;
    context.globalAlpha = (alpha * (code - 0x2590)) / 4;
    fill(0, 0, 8, 8);
    context.globalAlpha = alpha;
  } else if (code === 0x2594) fill(0, 0, 8, 1);
  else if (code === 0x2595) fill(7, 0, 8, 8);
  else {
    for (let bit = 0; bit < 4; bit++) {
      const [left, top] = [(bit % 2) * 4, (bit >> 1) * 4];
      if (QUADRANTS[code - 0x2596] & (1 << bit)) fill(left, top, left + 4, top + 4);
    }
  }
}

function drawBraille(context, code, { x, y, width, height }) {
  const size = Math.max(1, Math.round(width / 4));
  DOTS.forEach(([column, row], bit) => {
    if (code & (1 << bit)) {
      const left = Math.round((width * (column + 0.5)) / 2 - size / 2);
      const top = Math.round((height * (row + 0.5)) / 4 - size / 2);
      context.fillRect(x + left, y + top, size, size);
    }
  });
}
