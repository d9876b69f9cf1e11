// Connects to the server, reconnects after a failure, and updates the status bar.
//
// The token is the fragment of the page's URL. It is sent only in the first WebSocket message and in the
// Authorization header of a download, never in a URL.

import { Input } from "./input.js";
import { Screen } from "./screen.js";

const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 5000;
// The server sends a ping every 15 s, so a longer silence means that the connection is lost.
const SILENCE_MAX_MS = 40000;
const ERROR_BANNER_MS = 5000;

// The state and the notice for each close code of tui/web/messages.py after which the page does not reconnect.
const FINAL_STATES = {
  4001: ["invalid", "This link is incomplete or belongs to another session. Ask the host for the current link."],
  4002: ["revoked", "The host has revoked this link. Ask the host for a new one."],
  4003: ["ended", "The session has ended."],
  4006: ["disconnected", "This link is read-only. Reload the page to continue watching."],
};
const RETRY_NOTICES = {
  4004: "The session has reached its viewer limit. Retrying…",
  4005: "Input was sent too quickly. Reconnecting…",
};
const LOST_NOTICE = "Cannot reach the host, which may have stopped. Reconnecting…";

const element = (id) => document.getElementById(id);
const token = location.hash.slice(1);
const screen = new Screen();
const input = new Input(screen, send);
let socket = null;
let page = null;
let retryMs = RETRY_MIN_MS;
let silenceTimer = null;

function send(message) {
  if (socket?.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
}

function connect() {
  const url = new URL("socket", location.href);
  url.protocol = location.protocol === "https:" ? "wss:" : "ws:";
  socket = new WebSocket(url);
  socket.onopen = () => send({ type: "hello", token });
  socket.onmessage = (event) => receive(JSON.parse(event.data));
  socket.onclose = (event) => disconnect(event.code);
  restartSilenceTimer();
}

function restartSilenceTimer() {
  clearTimeout(silenceTimer);
  silenceTimer = setTimeout(disconnect, SILENCE_MAX_MS);
}

function disconnect(code) {
  clearTimeout(silenceTimer);
  socket.onopen = socket.onmessage = socket.onclose = null;
  socket.close();
  input.setEnabled(false);
  for (const button of document.querySelectorAll("footer button")) button.disabled = true;
  if (code in FINAL_STATES) {
    showState(...FINAL_STATES[code]);
    return;
  }
  showState("reconnecting", RETRY_NOTICES[code] ?? LOST_NOTICE);
  // The random factor keeps the viewers from all reconnecting at the same moment.
  setTimeout(connect, retryMs * (0.5 + Math.random()));
  retryMs = Math.min(RETRY_MAX_MS, retryMs * 2);
}

function receive(message) {
  restartSilenceTimer();
  if (message.type === "frame") {
    retryMs = RETRY_MIN_MS;
    screen.update(message);
  } else if (message.type === "page") showPage(message);
  else if (message.type === "ping") send({ type: "pong" });
  else if (message.type === "bell") ringBell();
}

function showState(state, notice) {
  document.body.dataset.state = state;
  element("state").textContent = state === "connected" && !page.accepts_input ? "read-only" : state;
  element("notice").textContent = notice;
}

function showPage(message) {
  page = message;
  document.title = element("title").textContent = page.title;
  element("banner").textContent = element("banner").title = page.banner;
  element("caption").hidden &&= !page.caption; // it stays between steps, so that the screen keeps its size
  element("caption").textContent = page.caption;
  showDownloadButtons(page.downloads);
  showState("connected", "");
  input.setEnabled(page.accepts_input);
}

/** Show a button for each name. Existing buttons are reused, so that an update does not interrupt a click. */
function showDownloadButtons(names) {
  const group = element("downloads");
  while (group.children.length > names.length) group.lastChild.remove();
  names.forEach((name, index) => {
    const button = group.children[index] ?? group.appendChild(document.createElement("button"));
    const label = `Download ${name}`;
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
// Opening a new link in the same tab changes only the fragment, which does not load the page again.
window.addEventListener("hashchange", () => location.reload());
connect();
