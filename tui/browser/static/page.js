// Connects to the server, reconnects after a failure, and updates the status bar.
//
// The token is the fragment of the page's URL. It is sent only in the first WebSocket message and in the
// Authorization header of a download, never in a URL.
//
// A lost network closes no connection, so the page also watches for silence. The server sends pings even while the
// screen does not change.

import { Input } from "./input.js";
import { Outbox } from "./outbox.js";
import { Screen } from "./screen.js";

const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 5000;
// With a ping each second, a lost connection is marked within 5 s, but a delay of 3 s does no harm.
const SILENT_PING_INTERVALS_MAX = 4;
// The handshakes and the first, whole frame take longer on a slow network. The screen is not shown as live until then.
const CONNECT_TIMEOUT_MS = 10000;
// A host that was killed looks the same as a lost network. This outlasts a tunnel or a change of network.
const GIVE_UP_MINUTES = 2;
const ERROR_BANNER_MS = 5000;

// The state and the notice for each close code of tui/web/messages.py after which the page does not reconnect.
const FINAL_STATES = {
  4001: ["invalid", "This link is incomplete or belongs to another session. Ask the host for the current link."],
  4002: ["revoked", "The host has revoked this link. Ask the host for a new one."],
  4003: ["ended", "The host has ended the session. This screen is no longer live."],
  4006: ["disconnected", "This link is read-only. Reload the page to continue watching."],
};
const RETRY_NOTICES = {
  4004: "The session has reached its viewer limit. Retrying…",
  4005: "Input was sent too quickly. Reconnecting…",
};
const UNREACHABLE_NOTICE = `No connection to the host for ${GIVE_UP_MINUTES} minutes. The session has probably ended.`;

const element = (id) => document.getElementById(id);
const token = location.hash.slice(1);
// Only in memory: a duplicated tab inherits the session storage, and the two tabs would replace each other.
const tab = [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => byte.toString(16).padStart(2, "0")).join("");
const screen = new Screen();
const outbox = new Outbox(send);
const input = new Input(screen, (message) => outbox.send(message));
let socket = null;
let page = null;
let retryMs = RETRY_MIN_MS;
let silenceMaxMs = CONNECT_TIMEOUT_MS;
let silenceTimer = null;
let lastReceived = null; // a Date
let unreachableSinceMs = null;

function send(message) {
  if (socket?.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
}

function connect() {
  const url = new URL("socket", location.href);
  url.protocol = location.protocol === "https:" ? "wss:" : "ws:";
  socket = new WebSocket(url);
  socket.onopen = () => send({ type: "hello", token, tab });
  socket.onmessage = (event) => receive(JSON.parse(event.data));
  socket.onclose = (event) => disconnect(event.code);
  restartSilenceTimer();
}

function restartSilenceTimer() {
  clearTimeout(silenceTimer);
  silenceTimer = setTimeout(disconnect, isInState("connected") ? silenceMaxMs : CONNECT_TIMEOUT_MS);
}

/** Handle the end of the connection. `code` is its close code, or undefined if it has only become silent. */
function disconnect(code) {
  clearTimeout(silenceTimer);
  socket.onopen = socket.onmessage = socket.onclose = null;
  socket.close();
  outbox.suspend();
  for (const button of document.querySelectorAll("footer button")) button.disabled = true;
  if (code in FINAL_STATES) {
    input.setEnabled(false);
    showState(...FINAL_STATES[code]);
    return;
  }
  if (code in RETRY_NOTICES) unreachableSinceMs = null;
  unreachableSinceMs ??= Date.now();
  if (Date.now() - unreachableSinceMs >= GIVE_UP_MINUTES * 60000) {
    showState("unreachable", UNREACHABLE_NOTICE);
    return;
  }
  showState("reconnecting", RETRY_NOTICES[code] ?? describeLoss());
  if (code === undefined) {
    connect(); // the silence was the wait
    return;
  }
  // The random factor keeps the viewers from all reconnecting at the same moment.
  setTimeout(connect, retryMs * (0.5 + Math.random()));
  retryMs = Math.min(RETRY_MAX_MS, retryMs * 2);
}

function describeLoss() {
  if (lastReceived === null) return "Cannot reach the host. Retrying…";
  const kept = page?.is_typing ? " Your text is kept." : "";
  const since = lastReceived.toLocaleTimeString();
  return `This screen is stale: no data from the host since ${since}.${kept} Reconnecting…`;
}

function retryIfUnreachable() {
  if (!isInState("unreachable") || document.hidden) return;
  unreachableSinceMs = null;
  retryMs = RETRY_MIN_MS;
  showState("reconnecting", describeLoss());
  connect();
}

function receive(message) {
  lastReceived = new Date();
  unreachableSinceMs = null;
  if (message.type === "frame") showFrame(message);
  else if (message.type === "page") showPage(message);
  else if (message.type === "ping") answerPing(message);
  else if (message.type === "bell") ringBell();
  restartSilenceTimer();
}

function answerPing(ping) {
  silenceMaxMs = ping.interval_s * 1000 * SILENT_PING_INTERVALS_MAX;
  send({ type: "pong" });
  if (outbox.confirm(ping.inputs, page)) input.sendSize();
}

function showFrame(frame) {
  retryMs = RETRY_MIN_MS;
  screen.update(frame);
  if (!isInState("connected")) showState("connected", "");
}

function isInState(state) {
  return document.body.dataset.state === state;
}

function showState(state, notice) {
  document.body.dataset.state = state;
  element("state").textContent = state === "connected" && !page.accepts_input ? "read-only" : state;
  setText(element("notice-text"), notice);
}

function showPage(message) {
  page = message;
  document.title = element("title").textContent = page.title;
  element("banner").textContent = element("banner").title = page.banner;
  showSummary(page);
  showDownloadButtons(page.downloads);
  input.setEnabled(page.accepts_input);
  input.setTyping(page.is_typing);
  input.showButtons(page.buttons);
}

function showSummary({ facts, caption }) {
  element("summary").hidden &&= !caption; // it stays between steps, so that the screen keeps its size
  setText(element("caption"), caption);
  const createElement = (tag, textContent) => Object.assign(document.createElement(tag), { textContent });
  element("facts").replaceChildren(
    ...facts.flatMap(({ label, lines }) => [createElement("dt", label), createElement("dd", lines.join("\n"))]),
  );
}

/** Set the text of a live region only if it differs, because a screen reader repeats it after every assignment. */
function setText(region, text) {
  if (region.textContent !== text) region.textContent = text;
}

/** Show a button for each name. Existing buttons are reused, so that an update does not interrupt a click. */
function showDownloadButtons(names) {
  const group = element("downloads");
  while (group.children.length > names.length) group.lastChild.remove();
  names.forEach((name, index) => {
    const button = group.children[index] ?? group.appendChild(document.createElement("button"));
    const label = `Download\n${name}`; // only a small window shows the line break
    if (button.textContent !== label) button.textContent = label;
    button.disabled = false;
    button.onclick = () => {
      download(name);
      input.focus();
    };
  });
}

async function download(name) {
  try {
    const response = await fetch(`download/${encodeURIComponent(name)}`, {
      headers: { Authorization: `Bearer ${token}` },
    });
    if (!response.ok) throw new Error(await response.text());
    const anchor = document.createElement("a");
    anchor.href = URL.createObjectURL(await response.blob());
    anchor.download = name;
    anchor.click();
    setTimeout(() => URL.revokeObjectURL(anchor.href), 60000);
  } catch (error) {
    element("banner").textContent = `Cannot download ${name}: ${error.message}`;
    setTimeout(() => (element("banner").textContent = page.banner), ERROR_BANNER_MS);
  }
}

function ringBell() {
  document.querySelector("footer").animate({ backgroundColor: ["#d9534f", "transparent"] }, 800);
  if (document.hidden) document.title = `(!) ${page.title}`;
}

document.addEventListener("visibilitychange", () => (document.title = page?.title ?? document.title));
document.addEventListener("visibilitychange", retryIfUnreachable);
window.addEventListener("online", retryIfUnreachable);
element("retry").addEventListener("click", retryIfUnreachable);
// Opening a new link in the same tab changes only the fragment, which does not load the page again.
window.addEventListener("hashchange", () => location.reload());
connect();
