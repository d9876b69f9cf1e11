// A minimal library for nodes that exchange JSON messages on stdin and stdout (the Maelstrom protocol).
// Needs Node.js and no packages. Log with console.error: stdout is reserved for messages.

import { createInterface } from "node:readline";

const NOT_SUPPORTED = 10;

export class Node {
  id = "";
  peers = []; // all other nodes
  #handlers = new Map();

  constructor() {
    this.on("init", (request) => {
      this.id = request.body.node_id;
      this.peers = request.body.node_ids.filter((node) => node !== this.id);
      this.reply(request);
    });
  }

  /** Call `handler` with each message of this type. */
  on(type, handler) {
    this.#handlers.set(type, handler);
  }

  send(dest, body) {
    console.log(JSON.stringify({ src: this.id, dest, body }));
  }

  /** Respond to a request of type X. The response has type X_ok, unless `fields` has a type. */
  reply(request, fields = {}) {
    this.send(request.src, { type: `${request.body.type}_ok`, ...fields, in_reply_to: request.body.msg_id });
  }

  /** Handle messages until stdin is closed. */
  run() {
    createInterface({ input: process.stdin })
      .on("line", (line) => this.#dispatch(JSON.parse(line)))
      .on("close", () => process.stdout.write("", () => process.exit()));
  }

  #dispatch(message) {
    const { type, msg_id } = message.body;
    if (this.#handlers.has(type)) {
      this.#handlers.get(type)(message);
    } else if (msg_id !== undefined) {
      this.reply(message, { type: "error", code: NOT_SUPPORTED, text: `unknown request type ${type}` });
    }
  }
}
