// The connection to the simulator, shared by the Node.js shim and the WASI host: the virtual clock, the tick/idle
// protocol and seeded random bytes. All I/O is synchronous, so output always precedes the idle message.
'use strict';

const { createCipheriv, createHash } = require('crypto');
const { readSync, writeSync } = require('fs');

const EPOCH_NS = BigInt(process.env.FAULTLINE_EPOCH_NS); // the wall-clock time at which `state.nowUs` is 0
// A program that reads the clock or yields this often without waiting is in a busy loop.
const BUSY_CALLS = 2000;
const BUSY_SLEEP_MIN_US = 1000;
const BUSY_SLEEP_MAX_US = 25_000;
const WINDOW_US = 250_000;
const { FAULTLINE_SEED } = process.env;

const keystream = createKeystream('');
let timed = { window: -1, keystream };
const chunk = Buffer.alloc(64 * 1024);
let received = Buffer.alloc(0);
let startupImports = [];
let busyCalls = 0;
let busySleepUs = BUSY_SLEEP_MIN_US;

// `input` holds the messages that the program has not read yet.
const state = { nowUs: Number(process.env.FAULTLINE_NOW), input: Buffer.alloc(0) };
state.tickUs = state.nowUs; // when the current turn began
state.onIdle = null; // called before each wait

// Retries after EAGAIN, because a wrapper that shares the pipes may have made them non-blocking.
function retry(operation) {
  for (;;) {
    try {
      return operation();
    } catch (error) {
      if (error.code !== 'EAGAIN') throw error;
    }
  }
}

function write(fd, data) {
  let rest = Buffer.from(data);
  while (rest.length > 0) rest = rest.subarray(retry(() => writeSync(fd, rest)));
}

function readLine() {
  while (!received.includes('\n')) {
    const count = retry(() => readSync(0, chunk));
    if (count === 0) process.exit(0);
    received = Buffer.concat([received, chunk.subarray(0, count)]);
  }
  const line = received.subarray(0, received.indexOf('\n') + 1);
  received = received.subarray(line.length);
  return line;
}

function report(body) {
  write(1, `${JSON.stringify({ dest: 'clock', body })}\n`);
}

// Reports a file of the program, but not before the first wait: a wrapper's helper script must keep its output clean.
function reportImport(file) {
  if (startupImports) startupImports.push(file);
  else if (!file.startsWith(__dirname)) report({ type: 'import', paths: [Buffer.from(file).toString('base64')] });
}

function awaitTick(wakeUs) {
  if (startupImports) {
    const files = new Set([...startupImports, ...Object.keys(require.cache)]); // the cache adds JSON and native modules
    startupImports = null;
    files.forEach(reportImport);
  }
  state.onIdle?.();
  report({ type: 'idle', wake: wakeUs === Infinity ? -1 : wakeUs });
  const tick = JSON.parse(readLine()).body;
  state.tickUs = tick.now;
  state.nowUs = Math.max(state.nowUs, tick.now);
  if (tick.lines > 0) state.input = Buffer.concat([state.input, ...Array.from({ length: tick.lines }, readLine)]);
}

// Blocks until the next tick, which comes at `wakeUs` (possibly Infinity) or earlier with input.
function wait(wakeUs) {
  busyCalls = 0;
  busySleepUs = BUSY_SLEEP_MIN_US;
  awaitTick(wakeUs);
}

// Charges time for a loop that never waits. The sleep ends by `deadlineUs`.
function countBusyCalls(count, deadlineUs = Infinity) {
  busyCalls += count;
  if (busyCalls <= BUSY_CALLS) return;
  busyCalls = 0;
  awaitTick(Math.min(deadlineUs, state.nowUs + busySleepUs));
  busySleepUs = Math.min(2 * busySleepUs, BUSY_SLEEP_MAX_US);
}

// Every read advances the clock, because a frozen clock would produce false duplicate IDs.
function readClockUs() {
  countBusyCalls(1);
  return ++state.nowUs;
}

// Moves unread input into `target`, and returns the number of bytes.
function takeInput(target) {
  const count = state.input.copy(target);
  state.input = state.input.subarray(count);
  return count;
}

function createKeystream(suffix) {
  return createCipheriv('aes-256-ctr', createHash('sha256').update(FAULTLINE_SEED + suffix).digest(), Buffer.alloc(16));
}

// These depend on the time, so that one more call in a changed run does not shift all later values.
function timedRandomBytes(count) {
  const window = Math.floor(state.tickUs / WINDOW_US);
  if (timed.window !== window) timed = { window, keystream: createKeystream(` ${window}`) };
  return timed.keystream.update(Buffer.alloc(count));
}

function randomBytes(count) {
  return keystream.update(Buffer.alloc(count));
}

// Sorts directory entries by a salted hash of their names, as ext4 does. The salt does not change at a restart.
function orderListing(entries, getName) {
  const hash = (entry) => createHash('sha256').update(`${EPOCH_NS} `).update(getName(entry)).digest();
  const hashes = new Map(entries.map((entry) => [entry, hash(entry)]));
  return entries.sort((one, other) => hashes.get(one).compare(hashes.get(other)));
}

// Reports that the program uses a feature that cannot be simulated, and exits.
function refuse(feature) {
  report({ type: 'refused', feature });
  process.exit(1);
}

module.exports = {
  EPOCH_NS,
  state,
  write,
  readLine,
  report,
  reportImport,
  wait,
  countBusyCalls,
  readClockUs,
  takeInput,
  randomBytes,
  timedRandomBytes,
  orderListing,
  refuse,
};
