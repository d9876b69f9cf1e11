#!/usr/bin/env node
// Broadcast in batches: a node periodically sends each neighbor the values that the neighbor has not acknowledged.
// Values are kept in memory only.

import { Node } from "./node.mjs";

const GOSSIP_INTERVAL_MS = 100;

const node = new Node();
const values = new Set();
const unacked = new Map(); // neighbor -> set of values

function learn(value, sender) {
  if (values.has(value)) return;
  values.add(value);
  for (const [neighbor, pending] of unacked) {
    if (neighbor !== sender) pending.add(value);
  }
}

node.on("topology", (request) => {
  for (const neighbor of request.body.topology[node.id]) unacked.set(neighbor, new Set(values));
  node.reply(request);
});

node.on("broadcast", (request) => {
  learn(request.body.message, request.src);
  node.reply(request);
});

node.on("read", (request) => node.reply(request, { messages: [...values] }));

node.on("gossip", ({ src, body }) => {
  for (const value of body.values) learn(value, src);
  node.send(src, { type: "gossip_ack", values: body.values });
});

node.on("gossip_ack", ({ src, body }) => {
  for (const value of body.values) unacked.get(src)?.delete(value);
});

setInterval(() => {
  for (const [neighbor, pending] of unacked) {
    if (pending.size > 0) node.send(neighbor, { type: "gossip", values: [...pending] });
  }
}, GOSSIP_INTERVAL_MS);

node.run();
