// Sends input to the server, and after a reconnection sends the lost text again.
//
// Each ping of the server counts the inputs that it has handled, and the outbox keeps the later ones. Only typing in a
// prompt is sent again. Other input, including the enter key, was meant for a screen that is now out of date.
//
// For example, the user types "ab", enter and "c", and the connection fails after "a". The first ping of the next
// connection reports 1 input, so "b" is sent again. The prompt then shows "ab", and waits for the enter key.

// Enough for the longest text of a prompt, with corrections.
const OFFLINE_INPUTS_MAX = 2000;
const EDITING_KEY = /^(backspace|delete|left|right|home|end|ctrl\+.+)$/;

export class Outbox {
  #transmit;
  #unconfirmed = [];
  #confirmedCount = 0;
  #isOnline = false;

  /** `transmit` writes a message to the current connection. */
  constructor(transmit) {
    this.#transmit = transmit;
  }

  send(input) {
    if (this.#isOnline) {
      this.#unconfirmed.push(input);
      this.#transmit(input);
    } else if (isTyping(input) && this.#unconfirmed.length < OFFLINE_INPUTS_MAX) {
      this.#unconfirmed.push(input);
    }
  }

  suspend() {
    this.#isOnline = false;
  }

  /** Handle the count of a ping. `page` is the latest page message. Return whether sending has just resumed. */
  confirm(count, page) {
    // A lower count means that the server has forgotten this tab, so it is unknown which inputs it has handled.
    this.#unconfirmed = count < this.#confirmedCount ? [] : this.#unconfirmed.slice(count - this.#confirmedCount);
    this.#confirmedCount = count;
    if (this.#isOnline) return false;
    this.#isOnline = true;
    this.#unconfirmed = selectPromptText(this.#unconfirmed, page);
    for (const input of this.#unconfirmed) this.#transmit(input);
    return true;
  }
}

function isTyping(input) {
  return input.type === "text" || input.type === "paste" || (input.type === "key" && EDITING_KEY.test(input.key));
}

/** Return the leading inputs that only open a prompt and edit its text. */
function selectPromptText(inputs, page) {
  const selected = [];
  const keys = inputs.filter(({ type }) => ["text", "paste", "key"].includes(type)); // a prompt ignores the pointer
  const opensPrompt = (input) => page.buttons.some((button) => button.opens_prompt && button.key === input?.text);
  if (!page.is_typing && !opensPrompt(keys[0])) return selected;
  for (const input of keys) {
    if (!isTyping(input)) break;
    selected.push(input);
  }
  return selected;
}
