// Converts keyboard, mouse, touch and resize events to the messages of tui/web/messages.py.

import { confineSelection, copyPaneText } from "./selection.js";

// The same limits as in tui/web/limits.py and tui/web/messages.py.
const TEXT_CHARS_MAX = 64;
const PASTE_CHARS_MAX = 2000;
const COLUMNS = { min: 48, max: 300 };
const ROWS = { min: 20, max: 100 };
// Wheel and resize events are combined over this time, to stay within the server's rate limit.
const COALESCE_MS = 50;
const WHEEL_PX_PER_LINE = 35;

const KEY_NAMES = {
  Enter: "enter", Escape: "escape", Tab: "tab", Backspace: "backspace", Delete: "delete", Home: "home", End: "end",
  ArrowUp: "up", ArrowDown: "down", ArrowLeft: "left", ArrowRight: "right", PageUp: "pageup", PageDown: "pagedown",
  F1: "f1", F2: "f2",
};
// The ctrl keys that edit a line. The browser keeps the others, such as copy, paste, find and reload.
const EDITING_KEYS = new Set("aekuw");
// The punctuation keys that have actions, as they are in the US layout without and with shift.
const US_PUNCTUATION = { Semicolon: ";:", Slash: "/?" };
const NON_LATIN_CHARACTER = /^(?!\p{Script=Latin})[\p{L}\p{M}]$/u;
// Safari reports the enter key that confirms a composition after its end, and marks it only with this key code.
const COMPOSITION_KEY_CODE = 229;
const CONTROL_CHARACTERS = /[\x00-\x1f\x7f-\x9f]/g;
const CONTROL_CHARACTERS_IN_PASTE = /[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]/g;
const RARE_LINE_BREAKS = /[\v\f\x1c-\x1e\x85]/g;
const LONE_SURROGATES = /\p{Surrogate}/gu;

const isTouchScreen = () => matchMedia("(pointer: coarse)").matches;
const clamp = (value, { min, max }) => Math.min(max, Math.max(min, value));
const truncate = (text, length) => [...text.replace(LONE_SURROGATES, "\ufffd")].slice(0, length).join("");

export class Input {
  // A hidden text area receives the typing, so that dead keys, input methods and on-screen keyboards work.
  #keyboard = document.getElementById("keyboard");
  #touchKeys = document.getElementById("touch-keys");
  #actions = document.getElementById("actions");
  #screen;
  #send;
  #lastKey = null;
  #isTyping = false;
  #wheelLines = 0; // not sent yet
  #wheelTimer = null; // oxlint-disable-line no-unused-private-class-members -- `??=` reads it
  #resizeTimer = null;

  /** `send` receives each message while input is enabled. */
  constructor(screen, send) {
    this.#screen = screen;
    this.#send = (message) => this.#isEnabled && send(message);
    const viewport = document.getElementById("viewport");
    document.addEventListener("keydown", (event) => this.#onKeyDown(event));
    document.addEventListener("paste", (event) => this.#onPaste(event));
    this.#keyboard.addEventListener("input", (event) => event.isComposing || this.#sendTypedText(event.inputType));
    this.#keyboard.addEventListener("compositionend", () => this.#sendTypedText());
    viewport.addEventListener("mousedown", (event) => confineSelection(this.#isEnabled ? event.target : null));
    document.addEventListener("copy", copyPaneText);
    viewport.addEventListener("click", (event) => this.#onClick(event));
    viewport.addEventListener("wheel", (event) => this.#onWheel(event), { passive: true });
    viewport.addEventListener("touchstart", (event) => this.#onTouchStart(event), { passive: false });
    this.#touchKeys.addEventListener("click", ({ target }) => this.#onButton(target.closest("button")));
    new ResizeObserver(() => {
      clearTimeout(this.#resizeTimer);
      this.#resizeTimer = setTimeout(() => this.sendSize(), COALESCE_MS);
    }).observe(viewport);
  }

  get #isEnabled() {
    return !this.#keyboard.disabled;
  }

  setEnabled(isEnabled) {
    if (isEnabled === this.#isEnabled) return;
    this.#keyboard.disabled = !isEnabled;
    this.#touchKeys.hidden = !isEnabled;
    this.focus();
    this.sendSize();
  }

  /** Set whether a prompt is open. A touch screen shows its keyboard for as long. */
  setTyping(isTyping) {
    if (isTyping === this.#isTyping) return;
    this.#isTyping = isTyping;
    if (isTyping) this.focus();
    else if (isTouchScreen()) this.#keyboard.blur();
  }

  /** Show the buttons of a page message. Unchanged ones are kept, so that an update does not interrupt a tap. */
  showButtons(buttons) {
    const elements = buttons.map(createButton);
    if (elements.length !== this.#actions.children.length) {
      this.#actions.replaceChildren(...elements);
      this.#actions.scrollTo(0, 0);
      return;
    }
    elements.forEach((element, index) => {
      const old = this.#actions.children[index];
      if (!old.isEqualNode(element)) old.replaceWith(element);
    });
  }

  focus() {
    // On a touch screen, the focus opens a keyboard that covers half of the console.
    if (this.#isTyping || !isTouchScreen()) this.#keyboard.focus({ preventScroll: true });
  }

  sendSize() {
    const { columns, rows } = this.#screen.preferredSize();
    this.#send({ type: "resize", columns: clamp(columns, COLUMNS), rows: clamp(rows, ROWS) });
  }

  #onKeyDown(event) {
    this.#lastKey = event;
    if (!this.#isEnabled || event.isComposing || event.keyCode === COMPOSITION_KEY_CODE || event.metaKey) return;
    const isOnButton = event.target instanceof HTMLButtonElement && !this.#touchKeys.contains(event.target);
    if (event.key === "F6") {
      // The console uses the tab key, so the buttons need another key.
      event.preventDefault();
      if (isOnButton) this.focus();
      else [...document.querySelectorAll("#retry, footer button")].find((button) => button.offsetParent)?.focus();
      return;
    }
    if (isOnButton) return;
    const key = keyName(event);
    if (key !== null) {
      event.preventDefault();
      this.#send({ type: "key", key });
    } else if (event.key.length === 1 && !event.ctrlKey) {
      this.#keyboard.focus({ preventScroll: true }); // selecting text moves the focus
    }
  }

  #sendTypedText(inputType = "") {
    const inserted = this.#keyboard.value;
    this.#keyboard.value = "";
    const text = inserted.replace(CONTROL_CHARACTERS, "");
    // Dropped text and the clipboard of an on-screen keyboard arrive without a paste event.
    const hasSeparators = text !== "" && text !== inserted;
    if (hasSeparators || text.length > TEXT_CHARS_MAX || /^insertFrom(Paste|Drop|Yank)/.test(inputType)) {
      this.#sendPaste(inserted);
      return;
    }
    const latin = text === this.#lastKey?.key ? latinCharacter(this.#lastKey) : "";
    if (latin) this.#send({ type: "text", text, latin });
    else if (text) this.#send({ type: "text", text: truncate(text, TEXT_CHARS_MAX) });
  }

  #onPaste(event) {
    event.preventDefault();
    this.#sendPaste(event.clipboardData.getData("text/plain"));
  }

  #sendPaste(pasted) {
    const text = pasted.replace(RARE_LINE_BREAKS, "\n").replace(CONTROL_CHARACTERS_IN_PASTE, " ");
    // Truncated text is still too long for any prompt, so the console rejects it with a message.
    if (text) this.#send({ type: "paste", text: truncate(text, PASTE_CHARS_MAX) });
  }

  #onClick(event) {
    if (event.target.closest("#notice")) return;
    if (event.detail === 1 && getSelection().toString()) return; // the end of a drag that selected text
    const cell = this.#cellAt(event);
    // Quick taps on adjacent rows would count as a double click.
    const count = event.pointerType === "touch" ? 1 : clamp(event.detail, { min: 1, max: 3 });
    if (cell !== null) this.#send({ type: "click", ...cell, count });
    this.focus();
  }

  #onButton(button) {
    if (button === null || button.disabled) return;
    const key = button.value;
    if (key.length === 1) this.#send({ type: "text", text: key });
    else if (key) this.#send({ type: "key", key });
    if (button.dataset.opensKeyboard === "true") this.#keyboard.focus({ preventScroll: true });
    else this.focus();
  }

  /** Follow a finger until it is lifted, and scroll once it has moved by a row. Two fingers are left to zoom. */
  #onTouchStart({ target, touches }) {
    const cell = this.#isEnabled && touches.length === 1 ? this.#cellAt(touches[0]) : null;
    if (cell === null) return;
    let lastY = touches[0].clientY;
    let isSwipe = false;
    const onMove = (event) => {
      if (event.touches.length > 1) return;
      const lines = (event.touches[0].clientY - lastY) / this.#screen.rowHeight();
      if (!isSwipe && Math.abs(lines) < 1) return; // a tap also moves a little
      if (!isSwipe) this.#send({ type: "swipe", ...cell });
      isSwipe = true;
      lastY = event.touches[0].clientY;
      this.#scroll(cell, lines);
      // Chromium would otherwise start an invisible fling, and use the next tap only to stop it.
      if (event.cancelable) event.preventDefault();
    };
    // The events stay with their first target, even after scrolling has removed it from the page.
    const lifted = new AbortController();
    const options = { passive: false, signal: lifted.signal };
    target.addEventListener("touchmove", onMove, options);
    for (const type of ["touchend", "touchcancel"]) target.addEventListener(type, () => lifted.abort(), options);
  }

  #onWheel(event) {
    const cell = this.#cellAt(event);
    if (cell === null || event.ctrlKey) return;
    this.#scroll(cell, -event.deltaY / (event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? WHEEL_PX_PER_LINE : 1));
  }

  /** Scroll up by a number of lines, which may be a fraction. */
  #scroll(cell, distance) {
    this.#wheelLines += distance;
    this.#wheelTimer ??= setTimeout(() => {
      const lines = Math.trunc(this.#wheelLines);
      this.#wheelLines -= lines;
      this.#wheelTimer = null;
      if (lines) this.#send({ type: "wheel", ...cell, lines: clamp(lines, { min: -ROWS.max, max: ROWS.max }) });
    }, COALESCE_MS);
  }

  #cellAt(event) {
    const cell = this.#screen.cellAt(event);
    return cell !== null && cell.column < COLUMNS.max && cell.row < ROWS.max ? cell : null;
  }
}

function createButton({ key, key_label, label, is_enabled, opens_prompt }) {
  const button = document.createElement("button");
  const shortcut = document.createElement("kbd");
  shortcut.textContent = key_label;
  button.append(shortcut, ` ${label}`);
  button.value = key;
  button.disabled = !is_enabled;
  button.dataset.opensKeyboard = opens_prompt;
  return button;
}

/** Return Textual's name for a key that types no character, or null to leave the key to the browser. */
function keyName(event) {
  if (event.altKey) return null;
  if (Object.hasOwn(KEY_NAMES, event.key)) {
    return `${event.ctrlKey ? "ctrl+" : ""}${event.shiftKey ? "shift+" : ""}${KEY_NAMES[event.key]}`;
  }
  const key = latinCharacter(event) || event.key;
  return event.ctrlKey && EDITING_KEYS.has(key) ? `ctrl+${key}` : null;
}

/** For a letter of a non-Latin layout, return what its key types in the US layout, such as "d" for "в"; else "". */
function latinCharacter({ key, code, shiftKey }) {
  if (!NON_LATIN_CHARACTER.test(key)) return "";
  const letter = /^Key([A-Z])$/.exec(code)?.[1];
  const characters = letter ? letter.toLowerCase() + letter : US_PUNCTUATION[code];
  return characters?.[Number(shiftKey)] ?? "";
}
