// The Node.js shim: virtual time and seeded randomness for an unmodified node. NODE_OPTIONS loads it with --require.
//
// Invariant: one virtual callback runs each time that the real event loop has drained. Promises, module loading and
// file operations therefore finish between two callbacks, however long they take.
'use strict';

const workerThreads = require('worker_threads');
if (!workerThreads.isMainThread) return; // the thread that runs module loaders, such as one for TypeScript

const crypto = require('crypto');
const fs = require('fs');
const path = require('path');
const { Readable, Writable } = require('stream');
const timerPromises = require('timers/promises');
const { promisify } = require('util');
const simulator = require('./simulator.cjs');

const { state, readClockUs, randomBytes } = simulator;
const EPOCH_US = Number(simulator.EPOCH_NS / 1000n);
const IMMEDIATE_COST = 10; // in busy calls
const realSetImmediate = setImmediate;
const timers = []; // sorted by deadline, and then by the order of scheduling
const immediates = new Set();
const timersById = new Map();
let lastTimerId = 0;
let readsStdin = false;

class Timer {
  constructor(callback, delayMs, args, repeats) {
    if (typeof callback !== 'function') throw new TypeError('The "callback" argument must be of type function');
    this.run = () => callback.apply(this, args);
    this.delayUs = Math.trunc(delayMs >= 1 && delayMs < 2 ** 31 ? delayMs : 1) * 1000;
    this.repeats = repeats;
    this.id = ++lastTimerId;
    this.isReferenced = true;
  }

  refresh() {
    this.close();
    this.deadlineUs = state.nowUs + this.delayUs;
    timers.splice(timers.findLastIndex((other) => other.deadlineUs <= this.deadlineUs) + 1, 0, this);
    timersById.set(this.id, this);
    return this;
  }

  close() {
    immediates.delete(this);
    if (timersById.delete(this.id)) timers.splice(timers.indexOf(this), 1);
    return this;
  }

  ref() {
    this.isReferenced = true;
    return this;
  }

  unref() {
    this.isReferenced = false;
    return this;
  }

  hasRef() {
    return this.isReferenced;
  }

  [Symbol.toPrimitive]() {
    return this.id;
  }
}

function clearTimer(timer) {
  (timer instanceof Timer ? timer : timersById.get(Number(timer)))?.close();
}

function sleep(delayMs, value, { signal } = {}) {
  return new Promise((resolve, reject) => {
    const abort = () => {
      clearTimer(timer);
      const error = new Error('The operation was aborted', { cause: signal.reason });
      reject(Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' }));
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', abort);
      resolve(value);
    }, delayMs);
    if (signal?.aborted) abort();
    signal?.addEventListener('abort', abort, { once: true });
  });
}

function installTimers() {
  const functions = {
    setTimeout: (callback, delayMs, ...args) => new Timer(callback, delayMs, args, false).refresh(),
    setInterval: (callback, delayMs, ...args) => new Timer(callback, delayMs, args, true).refresh(),
    setImmediate(callback, ...args) {
      const immediate = new Timer(callback, 0, args, false);
      immediates.add(immediate);
      return immediate;
    },
    clearTimeout: clearTimer,
    clearInterval: clearTimer,
    clearImmediate: clearTimer,
  };
  Object.assign(globalThis, functions);
  Object.assign(require('timers'), functions);
  timerPromises.setTimeout = sleep;
  timerPromises.setImmediate = (value) => new Promise((resolve) => setImmediate(resolve, value));
  timerPromises.setInterval = async function* (delayMs, value, options) {
    for (;;) yield await sleep(delayMs, value, options);
  };
  timerPromises.scheduler.wait = (delayMs, options) => sleep(delayMs, undefined, options);
  timerPromises.scheduler.yield = timerPromises.setImmediate;
  setTimeout[promisify.custom] = sleep;
  setImmediate[promisify.custom] = timerPromises.setImmediate;
  AbortSignal.timeout = (delayMs) => {
    const controller = new AbortController();
    const reason = new DOMException('The operation was aborted due to timeout', 'TimeoutError');
    setTimeout(() => controller.abort(reason), delayMs).unref();
    return controller.signal;
  };
}

function installClocks() {
  const RealDate = Date;
  RealDate.now = () => Math.floor((EPOCH_US + readClockUs()) / 1000);
  globalThis.Date = new Proxy(RealDate, {
    construct: (target, args, subclass) => Reflect.construct(target, args.length ? args : [Date.now()], subclass),
    apply: () => new Date().toString(),
  });
  RealDate.prototype.constructor = Date;
  performance.now = () => readClockUs() / 1000;
  Object.defineProperty(performance, 'timeOrigin', { value: EPOCH_US / 1000 });
  process.uptime = () => readClockUs() / 1e6;
  process.hrtime = ([seconds, nanoseconds] = [0, 0]) => {
    const elapsedNs = readClockUs() * 1000 - seconds * 1e9 - nanoseconds;
    return [Math.floor(elapsedNs / 1e9), elapsedNs % 1e9];
  };
  process.hrtime.bigint = () => BigInt(readClockUs()) * 1000n;
}

function fillRandomly(view, offset = 0, length = undefined) {
  const bytes = ArrayBuffer.isView(view) ? Buffer.from(view.buffer, view.byteOffset, view.byteLength) : Buffer.from(view);
  const size = view.BYTES_PER_ELEMENT ?? 1;
  const part = bytes.subarray(offset * size, length === undefined ? undefined : (offset + length) * size);
  randomBytes(part.length).copy(part);
  return view;
}

function randomUUID() {
  const bytes = randomBytes(16);
  bytes[6] = 0x40 | (bytes[6] & 0x0f);
  bytes[8] = 0x80 | (bytes[8] & 0x3f);
  return bytes.toString('hex').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

function randomInt(...bounds) {
  const [low, high] = bounds.length === 1 ? [0, bounds[0]] : bounds;
  return low + Math.floor(Math.random() * (high - low));
}

function withOptionalCallback(generate) {
  return (...args) => {
    if (typeof args.at(-1) !== 'function') return generate(...args);
    setImmediate(args.at(-1), null, generate(...args.slice(0, -1)));
    return undefined;
  };
}

function installRandomness() {
  Math.random = () => Number(randomBytes(8).readBigUInt64BE() >> 11n) / 2 ** 53;
  Object.assign(crypto, {
    randomBytes: withOptionalCallback(randomBytes),
    randomFill: withOptionalCallback(fillRandomly),
    randomFillSync: fillRandomly,
    randomInt: withOptionalCallback(randomInt),
    randomUUID,
  });
  Object.assign(crypto.webcrypto, { getRandomValues: fillRandomly, randomUUID });
  Object.defineProperty(process, 'pid', { value: randomInt(1000, 4_000_000) });
}

function installStreams() {
  const stdin = new Readable({ read: () => (readsStdin = true) });
  Object.defineProperty(process, 'stdin', { value: Object.assign(stdin, { fd: 0 }) });
  for (const [name, fd] of Object.entries({ stdout: 1, stderr: 2 })) {
    const write = (data, _encoding, done) => {
      simulator.write(fd, data);
      done();
    };
    Object.defineProperty(process, name, { value: Object.assign(new Writable({ write }), { fd }) });
  }
  const { createReadStream, readSync } = fs;
  fs.createReadStream = (file, options) =>
    file === '/dev/stdin' || options?.fd === 0 ? stdin : createReadStream(file, options);
  fs.readSync = (fd, buffer, ...range) => {
    if (fd !== 0) return readSync(fd, buffer, ...range);
    const { offset = 0, length = buffer.length - offset } =
      typeof range[0] === 'number' ? { offset: range[0], length: range[1] } : (range[0] ?? {});
    while (state.input.length === 0) simulator.wait(Infinity);
    return simulator.takeInput(buffer.subarray(offset, offset + length));
  };
}

function installRefusals() {
  const refuseAll = (feature, owner, ...names) => {
    for (const name of names) {
      owner[name] = function () {
        const frames = new Error().stack.split('\n').filter((frame) => !frame.includes(__dirname));
        const caller = frames.map((frame) => /(\/[^:]*):(\d+):\d+/.exec(frame.replace(/node:.*/, ''))).find(Boolean);
        simulator.refuse(caller ? `${feature} (${path.basename(caller[1])}, line ${caller[2]})` : feature);
      };
    }
  };
  const net = require('net');
  refuseAll('a socket', net.Socket.prototype, 'connect');
  refuseAll('a socket', net.Server.prototype, 'listen');
  refuseAll('a socket', require('dgram'), 'createSocket');
  refuseAll('a socket', globalThis, 'fetch');
  const spawners = ['exec', 'execFile', 'execFileSync', 'execSync', 'fork', 'spawn', 'spawnSync'];
  refuseAll('a subprocess', require('child_process'), ...spawners);
  refuseAll('a worker thread', workerThreads, 'Worker');
}

// Runs the next callback, first waiting for a tick if none is due.
function runNextCallback() {
  for (;;) {
    const [timer] = timers;
    if (timer?.deadlineUs <= state.nowUs) return (timer.repeats ? timer.refresh() : timer.close()).run();
    if (readsStdin && state.input.length > 0) {
      const { input } = state;
      state.input = Buffer.alloc(0);
      return process.stdin.push(input);
    }
    const [immediate] = immediates;
    if (immediate) {
      simulator.countBusyCalls(IMMEDIATE_COST, timer?.deadlineUs);
      return immediate.close().run();
    }
    simulator.wait(timer?.deadlineUs ?? Infinity);
  }
}

function installEventLoop() {
  const { emit } = process;
  process.emit = function (event, ...args) {
    const hasWork = () => readsStdin || immediates.size > 0 || timers.some((timer) => timer.isReferenced);
    if (event !== 'beforeExit' || !hasWork()) return emit.call(this, event, ...args);
    realSetImmediate(runNextCallback);
    return true;
  };
}

installTimers();
installClocks();
installRandomness();
installStreams();
installRefusals();
installEventLoop();
require('module').syncBuiltinESMExports();
