// The Node.js shim: virtual time and seeded randomness for an unmodified node. NODE_OPTIONS loads it with --require.
//
// Invariant: one virtual callback runs each time that the real event loop has drained. Promises, module loading and
// real file operations therefore finish between two callbacks, however long they take.
'use strict';

const workerThreads = require('worker_threads');
if (!workerThreads.isMainThread) return; // the thread that runs module loaders, such as one for TypeScript

const { AsyncResource } = require('async_hooks');
const crypto = require('crypto');
const fs = require('fs');
const net = require('net');
const os = require('os');
const path = require('path');
const { Readable, Writable } = require('stream');
const timerPromises = require('timers/promises');
const { promisify } = require('util');
const vm = require('vm');
const { findFile, installDisk } = require('./disk.cjs');
const simulator = require('./simulator.cjs');

const { state, readClockUs, randomBytes } = simulator;
const EPOCH_US = Number(simulator.EPOCH_NS / 1000n);
const SKEW_NS = Number(simulator.EPOCH_NS % 1_000_000_000n); // no two nodes read the same monotonic time
const STARTED_US = Math.max(0, state.nowUs - 1000); // a process starts a little before its first statement
const PARENT_PID = 999;
const STDIN_PATHS = ['/dev/stdin', '/dev/fd/0', '/proc/self/fd/0'];
const IGNORED_SIGNALS = ['SIGCHLD', 'SIGCONT', 'SIGPIPE', 'SIGURG', 'SIGWINCH', 'SIGXFSZ'];
const REFUSED_SIGNALS = ['SIGSTOP', 'SIGTSTP', 'SIGTTIN', 'SIGTTOU', 'SIGUSR1']; // SIGUSR1 opens the debugger's port
const IMMEDIATE_COST = 10; // in busy calls
const REAL_WITHIN_MS = 86_400_000;
const DATA_DIR = process.env.FAULTLINE_DATA;
const realDateNow = Date.now;
const realRandomInt = crypto.randomInt;
const realSetImmediate = setImmediate;
const timers = []; // sorted by deadline, and then by the order of scheduling
const immediates = new Set();
const timersById = new Map();
const pendingReads = []; // each function completes one asynchronous read of stdin's descriptor
const referencedPorts = new Set();
const warnedFeatures = new Set();
let lastTimerId = 0;
let readsStdin = false;
let isStdinReferenced = true;

// Replaces a method with `replacement(original, ...args)`. It keeps its properties, which `promisify` reads.
function intercept(owner, name, replacement) {
  owner[name] = new Proxy(owner[name], { apply: (original, self, args) => replacement(original.bind(self), ...args) });
}

function listFrames() {
  return String(new Error().stack).split('\n').slice(1).filter((frame) => !frame.includes(__dirname));
}

function addLocation(feature) {
  const caller = listFrames().map((frame) => /(\/[^:]*):(\d+):\d+/.exec(frame.replace(/node:.*/, ''))).find(Boolean);
  return caller ? `${feature} (${path.basename(caller[1])}, line ${caller[2]})` : feature;
}

function refuse(feature) {
  simulator.refuse(addLocation(feature));
}

// Reports the first use of a feature that runs for real.
function warn(feature) {
  if (!warnedFeatures.has(feature)) simulator.report({ type: 'unsimulated', feature: addLocation(feature) });
  warnedFeatures.add(feature);
}

function viewBytes(view) {
  return ArrayBuffer.isView(view) ? Buffer.from(view.buffer, view.byteOffset, view.byteLength) : Buffer.from(view);
}

class Timer {
  #context = new AsyncResource('Timeout'); // carries the stores of AsyncLocalStorage to the callback
  #isCleared = false;

  constructor(callback, delayMs, args, repeats) {
    if (typeof callback !== 'function') throw new TypeError('The "callback" argument must be of type function');
    this.run = () => this.#context.runInAsyncScope(callback, this, ...args);
    this.delayUs = Math.trunc(delayMs >= 1 && delayMs < 2 ** 31 ? delayMs : 1) * 1000;
    this.repeats = repeats;
    this.id = ++lastTimerId;
    this.isReferenced = true;
  }

  refresh() {
    if (this.#isCleared) return this;
    this.unschedule();
    this.deadlineUs = state.nowUs + this.delayUs;
    timers.splice(timers.findLastIndex((other) => other.deadlineUs <= this.deadlineUs) + 1, 0, this);
    timersById.set(this.id, this);
    return this;
  }

  close() {
    this.#isCleared = true;
    return this.unschedule();
  }

  [Symbol.dispose]() {
    this.close();
  }

  unschedule() {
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

function createAbortError(signal) {
  const error = new Error('The operation was aborted', { cause: signal.reason });
  return Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' });
}

// Resolves to `value` when the timer that `schedule(callback)` returns has fired.
function awaitTimer(schedule, value, { signal, ref = true } = {}) {
  return new Promise((resolve, reject) => {
    const abort = () => {
      clearTimer(timer);
      reject(createAbortError(signal));
    };
    const timer = schedule(() => {
      signal?.removeEventListener('abort', abort);
      resolve(value);
    });
    if (!ref) timer.unref();
    if (signal?.aborted) abort();
    signal?.addEventListener('abort', abort, { once: true });
  });
}

function sleep(delayMs, value, options) {
  return awaitTimer((callback) => setTimeout(callback, delayMs), value, options);
}

// The interval keeps running while the consumer is busy, and the consumer then receives the ticks that it missed.
async function* iterateInterval(delayMs, value, { signal, ref = true } = {}) {
  let ticks = 0;
  let wake;
  const interval = setInterval(() => {
    ticks++;
    wake?.();
  }, delayMs);
  const abort = () => {
    interval.close();
    wake?.();
  };
  if (!ref) interval.unref();
  signal?.addEventListener('abort', abort);
  try {
    while (!signal?.aborted) {
      if (ticks === 0) await new Promise((resolve) => (wake = resolve));
      for (; ticks > 0; ticks--) yield value;
    }
    throw createAbortError(signal);
  } finally {
    interval.close();
    signal?.removeEventListener('abort', abort);
  }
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
  timerPromises.setImmediate = (value, options) => awaitTimer(setImmediate, value, options);
  timerPromises.setInterval = iterateInterval;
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

// The program has no other thread that could end a wait early. Node.js 20 itself waits for its module loader's thread.
function installAtomics() {
  const isCalledByLoader = () => listFrames()[0]?.includes('node:internal/modules/');
  intercept(Atomics, 'wait', (wait, array, index, value, timeoutMs) => {
    if (isCalledByLoader()) return wait(array, index, value, timeoutMs);
    const result = wait(array, index, value, 0);
    const deadlineUs = Number.isNaN(Number(timeoutMs)) ? Infinity : state.nowUs + Math.ceil(timeoutMs * 1000);
    while (result === 'timed-out' && state.nowUs < deadlineUs) simulator.wait(deadlineUs);
    return result;
  });
  intercept(Atomics, 'waitAsync', (wait, ...args) => {
    if (!isCalledByLoader()) warn('Atomics.waitAsync');
    return wait(...args);
  });
}

// A referenced port would keep the real event loop from draining, so the shim holds the reference instead. The real
// loop still delivers the messages: it runs once more for every immediate.
function adoptPort(port) {
  port.ref = () => void referencedPorts.add(port);
  port.unref = () => void referencedPorts.delete(port);
  port.hasRef = () => referencedPorts.has(port);
  port.once('close', port.unref);
  for (const name of ['postMessage', 'ref', 'start', 'close']) {
    intercept(port, name, (original, ...args) => {
      setImmediate(() => {});
      return original(...args);
    });
  }
}

function installChannels() {
  workerThreads.MessageChannel = class MessageChannel extends workerThreads.MessageChannel {
    constructor() {
      super();
      adoptPort(this.port1);
      adoptPort(this.port2);
    }
  };
  globalThis.MessageChannel = workerThreads.MessageChannel;
  workerThreads.BroadcastChannel = class BroadcastChannel extends workerThreads.BroadcastChannel {
    constructor(...args) {
      super(...args);
      super.unref();
      this.ref();
    }

    ref() {
      referencedPorts.add(this);
      return this;
    }

    unref() {
      referencedPorts.delete(this);
      return this;
    }

    postMessage(...args) {
      setImmediate(() => {});
      super.postMessage(...args);
    }

    close() {
      this.unref();
      super.close();
    }
  };
  globalThis.BroadcastChannel = workerThreads.BroadcastChannel;
}

// `realm` holds the globals of the main program or of a `vm` context.
function installDates(realm) {
  const RealDate = realm.Date;
  RealDate.now = () => Math.floor((EPOCH_US + readClockUs()) / 1000);
  const Date = new Proxy(RealDate, {
    construct: (target, args, subclass) => Reflect.construct(target, args.length ? args : [Date.now()], subclass),
    apply: () => new Date().toString(),
  });
  RealDate.prototype.constructor = Date;
  Object.defineProperty(realm, 'Date', { value: Date, writable: true, configurable: true });
  const formats = realm.Intl.DateTimeFormat.prototype;
  const bindFormat = Object.getOwnPropertyDescriptor(formats, 'format').get;
  Object.defineProperty(formats, 'format', {
    get() {
      return (date = Date.now()) => bindFormat.call(this)(date);
    },
  });
  intercept(formats, 'formatToParts', (format, date = Date.now()) => format(date));
}

function installContexts() {
  const { runInContext } = vm.Script.prototype;
  const { random } = Math;
  const adopted = new WeakSet();
  const adopt = (context) => {
    if (adopted.has(context)) return context;
    const realm = runInContext.call(new vm.Script('this'), context);
    adopted.add(context);
    // Globals that the program supplied are already simulated, or are its own.
    const isBuiltIn = (name) => realm[name] instanceof realm.Object && realm[name] !== globalThis[name];
    if (isBuiltIn('Date') && isBuiltIn('Intl')) installDates(realm);
    if (isBuiltIn('Math')) realm.Math.random = random;
    return context;
  };
  intercept(vm, 'createContext', (create, ...args) => adopt(create(...args)));
  intercept(vm.Script.prototype, 'runInContext', (run, context, options) => run(adopt(context), options));
}

function installEventTimes() {
  const stamp = (event) => Object.defineProperty(event, 'timeStamp', { value: (state.nowUs - STARTED_US) / 1000 });
  // The constructor assigns this property, also for the events that Node.js itself creates.
  const [typeKey] = Object.getOwnPropertySymbols(new Event(''));
  Object.defineProperty(Event.prototype, typeKey, {
    set(value) {
      Object.defineProperty(stamp(this), typeKey, { value, writable: true, enumerable: true, configurable: true });
    },
  });
}

// Computation takes no virtual time, so the event loop is always idle and never late.
function installLoopStatistics() {
  const hooks = require('perf_hooks');
  performance.eventLoopUtilization = (first, second) => {
    const idle = second ? first.idle - second.idle : (state.nowUs - STARTED_US) / 1000 - (first?.idle ?? 0);
    return { idle, active: 0, utilization: 0 };
  };
  hooks.eventLoopUtilization &&= performance.eventLoopUtilization;
  hooks.monitorEventLoopDelay = ({ resolution = 10 } = {}) => {
    const histogram = hooks.createHistogram();
    let sampler = null;
    const setEnabled = (isEnabled) => {
      if (isEnabled === (sampler !== null)) return false;
      sampler?.close();
      sampler = isEnabled ? setInterval(() => histogram.record(resolution * 1e6), resolution).unref() : null;
      return true;
    };
    const disable = () => setEnabled(false);
    return Object.assign(histogram, { enable: () => setEnabled(true), disable, [Symbol.dispose]: disable });
  };
}

function installClocks() {
  // These clocks belong to the machine, so they continue after a restart.
  const readMonotonicNs = () => readClockUs() * 1000 + SKEW_NS;
  process.hrtime = ([seconds, nanoseconds] = [0, 0]) => {
    const elapsedNs = readMonotonicNs() - seconds * 1e9 - nanoseconds;
    return [Math.floor(elapsedNs / 1e9), elapsedNs % 1e9];
  };
  process.hrtime.bigint = () => BigInt(readMonotonicNs());
  os.uptime = () => readMonotonicNs() / 1e9;

  // These belong to the process.
  const readUptimeUs = () => readClockUs() - STARTED_US;
  process.uptime = () => readUptimeUs() / 1e6;
  process.cpuUsage = (previous) => ({ user: readUptimeUs() - (previous?.user ?? 0), system: 0 });
  performance.now = () => readUptimeUs() / 1000;
  Object.defineProperty(performance, 'timeOrigin', { value: (EPOCH_US + STARTED_US) / 1000 });
  intercept(performance, 'mark', (mark, name, options) => mark(name, { startTime: performance.now(), ...options }));
  intercept(performance, 'measure', (measure, name, start, end) => {
    const options = typeof start === 'string' ? { start, end } : { end, ...start };
    if (options.duration === undefined) options.end ??= performance.now();
    return measure(name, options);
  });
}

function fillRandomly(view, offset = 0, length = undefined) {
  const bytes = viewBytes(view);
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

function randomUUIDv7() {
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

function randomInt(...bounds) {
  realRandomInt(...bounds); // throws if the range is invalid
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
  const generate = process.env.FAULTLINE_DISK ? simulator.timedRandomBytes : randomBytes; // older repros have no disk
  Math.random = () => Number(generate(8).readBigUInt64BE() >> 11n) / 2 ** 53;
  Object.assign(crypto, {
    randomBytes: withOptionalCallback(randomBytes),
    pseudoRandomBytes: withOptionalCallback(randomBytes),
    randomFill: withOptionalCallback(fillRandomly),
    randomFillSync: fillRandomly,
    randomInt: withOptionalCallback(randomInt),
    randomUUID,
  });
  Object.assign(crypto.webcrypto, { getRandomValues: fillRandomly, randomUUID });
  if (crypto.randomUUIDv7) crypto.randomUUIDv7 = randomUUIDv7;
}

// A simulated PID can belong to an unrelated real process, so it must never reach the operating system.
function installProcessIds() {
  const realPid = process.pid;
  const { signals, errno } = os.constants;
  Object.defineProperty(process, 'pid', { value: randomInt(1000, 4_000_000) });
  Object.defineProperty(process, 'ppid', { value: PARENT_PID });
  intercept(process, 'kill', (kill, pid, signal = 'SIGTERM') => {
    if (signal === 0) {
      if ([process.pid, PARENT_PID].includes(Number(pid))) return true;
      // For example, the PID in a lock file from before a crash.
      throw Object.assign(new Error('kill ESRCH'), { code: 'ESRCH', errno: -errno.ESRCH, syscall: 'kill' });
    }
    if (Number(pid) !== process.pid) refuse('a signal to another process');
    const name = Object.keys(signals).find((each) => signals[each] === signal) ?? signal;
    if (process.listenerCount(name) > 0) setImmediate(() => process.emit(name, name, signals[name]));
    else if (REFUSED_SIGNALS.includes(name)) refuse(`the signal ${name}`);
    else if (!IGNORED_SIGNALS.includes(name)) kill(realPid, signal);
    return true;
  });
  for (const name of ['getPriority', 'setPriority']) {
    intercept(os, name, (call, ...args) => call(...args.map((value) => (value === process.pid ? realPid : value))));
  }
}

function installStreams() {
  const stdin = new Readable({ read: () => (readsStdin = true) });
  const setReferenced = (isReferenced) => {
    isStdinReferenced = isReferenced;
    return stdin;
  };
  Object.assign(stdin, { fd: 0, ref: () => setReferenced(true), unref: () => setReferenced(false) });
  Object.defineProperty(process, 'stdin', { value: stdin });
  for (const [name, fd] of Object.entries({ stdout: 1, stderr: 2 })) {
    const write = (data, _encoding, done) => {
      simulator.write(fd, data);
      done();
    };
    Object.defineProperty(process, name, { value: Object.assign(new Writable({ write }), { fd }) });
  }
  net.Socket = new Proxy(net.Socket, {
    construct: (target, args, subclass) =>
      [stdin, process.stdout, process.stderr][args[0]?.fd] ?? Reflect.construct(target, args, subclass),
  });
}

// `file` is a path, a descriptor or a FileHandle.
function isStdin(file) {
  const fd = file?.fd ?? file;
  if (typeof fd !== 'number') return STDIN_PATHS.includes(file);
  if (fd === 0) return true;
  try {
    const stats = fs.fstatSync(fd);
    return stats.isFIFO() && stats.ino === fs.fstatSync(0).ino;
  } catch {
    return false; // the caller's own operation reports the invalid descriptor
  }
}

// Returns the buffer of a read, and the part to fill. Accepts (buffer, offset, length), (buffer, options) or (options).
function parseRead(first, second, third) {
  const range = typeof second === 'object' && second !== null ? second : { offset: second, length: third };
  const options = ArrayBuffer.isView(first) ? { ...range, buffer: first } : first;
  const { buffer = Buffer.alloc(16_384), offset, length } = options ?? {};
  const rest = viewBytes(buffer).subarray(offset ?? 0);
  return { buffer, target: rest.subarray(0, length ?? rest.length) };
}

function readStdin(args, callback) {
  const { buffer, target } = parseRead(...args);
  pendingReads.push(AsyncResource.bind(() => callback(null, simulator.takeInput(target), buffer)));
}

// The real stdin also carries the ticks, so no read may reach it. File streams are built on these functions.
function installStdinFiles() {
  intercept(fs, 'readSync', (read, fd, ...args) => {
    if (!isStdin(fd)) return read(fd, ...args);
    while (state.input.length === 0) simulator.wait(Infinity);
    return simulator.takeInput(parseRead(...args).target);
  });
  intercept(fs, 'read', (read, fd, ...args) =>
    isStdin(fd) ? readStdin(args.slice(0, -1), args.at(-1)) : read(fd, ...args),
  );
  const adoptHandle = (handle) =>
    Object.assign(handle, {
      read: (...args) =>
        new Promise((resolve) => readStdin(args, (_error, bytesRead, buffer) => resolve({ bytesRead, buffer }))),
      readableWebStream: () => Readable.toWeb(handle.createReadStream()),
      readFile: () => refuse('readFile on stdin'),
      readv: () => refuse('readv on stdin'),
    });
  intercept(fs.promises, 'open', (open, file, ...args) =>
    isStdin(file) ? open(file, ...args).then(adoptHandle) : open(file, ...args),
  );
  const refuseOnStdin = (owner, name) =>
    intercept(owner, name, (read, file, ...args) => (isStdin(file) ? refuse(`${name} on stdin`) : read(file, ...args)));
  for (const name of ['readFile', 'readFileSync', 'readv', 'readvSync']) refuseOnStdin(fs, name);
  refuseOnStdin(fs.promises, 'readFile');
}

function warnOnRead(stats, name) {
  let value = stats[name];
  const get = () => {
    warn('file times outside $FAULTLINE_DATA');
    return value;
  };
  const set = (next) => {
    value = next;
  };
  Object.defineProperty(stats, name, { get, set });
}

// Between turns, the simulator replaces the real mtimes in the data directory. It cannot set the other times, so the
// mtime replaces them here.
function convertFileTimes(file, stats) {
  const isReal = (name) => Math.abs(Number(stats[`${name}Ms`]) - realDateNow()) < REAL_WITHIN_MS;
  if (!stats) return stats;
  const names = ['atime', 'mtime', 'ctime', 'birthtime'].filter(isReal);
  let modifiedMs = Number(stats.mtimeMs);
  if (isReal('mtime')) {
    if (!DATA_DIR || !(`${file}/`.startsWith(`${DATA_DIR}/`) || findFile(DATA_DIR, stats))) {
      for (const name of Object.keys(stats).filter((key) => key.includes('time'))) warnOnRead(stats, name);
      return stats;
    }
    modifiedMs = Math.floor((EPOCH_US + state.tickUs) / 1000);
  }
  const isBigInt = 'mtimeNs' in stats;
  for (const name of names) {
    stats[name] = new Date(modifiedMs);
    stats[`${name}Ms`] = isBigInt ? BigInt(modifiedMs) : modifiedMs;
    if (isBigInt) stats[`${name}Ns`] = BigInt(modifiedMs) * 1_000_000n;
  }
  return stats;
}

function installFileTimes() {
  const awaitStats = async (stat, ...args) => convertFileTimes(args[0], await stat(...args));
  for (const name of ['stat', 'lstat', 'fstat']) {
    intercept(fs, `${name}Sync`, (stat, file, options) => convertFileTimes(file, stat(file, options)));
    intercept(fs, name, (stat, file, ...args) => {
      const callback = args.pop();
      stat(file, ...args, (error, stats) => callback(error, convertFileTimes(file, stats)));
    });
    if (name in fs.promises) intercept(fs.promises, name, awaitStats);
  }
  intercept(fs.promises, 'open', async (open, ...args) => {
    const handle = await open(...args);
    intercept(handle, 'stat', awaitStats);
    return handle;
  });
}

// The names do not use the program's random numbers, because directories left by earlier runs would shift those.
function installTemporaryNames() {
  const { FAULTLINE_SEED } = process.env;
  let attempts = 0;
  const rename = (created) => {
    if (typeof created !== 'string' || !fs.existsSync(created)) {
      warn('mkdtemp with an encoding');
      return created;
    }
    fs.rmdirSync(created);
    for (;;) {
      const hash = crypto.createHash('sha256').update(`${FAULTLINE_SEED} ${attempts++}`).digest('base64');
      const seeded = created.slice(0, -6) + hash.replace(/\W/g, '').slice(0, 6);
      try {
        fs.mkdirSync(seeded, 0o700);
        return seeded;
      } catch (error) {
        if (error.code !== 'EEXIST') throw error;
      }
    }
  };
  intercept(fs, 'mkdtempSync', (create, ...args) => rename(create(...args)));
  intercept(fs.promises, 'mkdtemp', (create, ...args) => create(...args).then(rename));
  intercept(fs, 'mkdtemp', (create, ...args) => {
    const callback = args.pop();
    create(...args, (error, created) => callback(error, created && rename(created)));
  });
}

// `key` is the key argument of `crypto.sign`.
function signsRandomly(key) {
  try {
    const type = (key.key ?? key).asymmetricKeyType ?? crypto.createPrivateKey(key).asymmetricKeyType;
    return !/^(rsa$|ed)/.test(type) || key.padding === crypto.constants.RSA_PKCS1_PSS_PADDING;
  } catch {
    return true;
  }
}

function installWarnings() {
  const warnAll = (feature, owner, names, applies = () => true) => {
    for (const name of names.filter((each) => each in owner)) {
      intercept(owner, name, (call, ...args) => {
        if (applies(...args)) warn(feature);
        return call(...args);
      });
    }
  };
  for (const dns of [require('dns'), require('dns/promises')]) {
    const queries = Object.keys(dns).filter((name) => /^(lookupService|resolve|reverse)/.test(name));
    for (const owner of [dns, dns.Resolver.prototype]) warnAll('DNS', owner, queries);
    warnAll('DNS', dns, ['lookup'], (host) => host !== 'localhost' && !net.isIP(host));
  }
  warnAll('memory statistics', process.memoryUsage, ['rss']);
  warnAll('memory statistics', process, ['memoryUsage', 'availableMemory', 'resourceUsage']);
  warnAll('memory statistics', os, ['freemem']);
  warnAll('memory statistics', require('v8'), ['getHeapStatistics', 'getHeapSpaceStatistics', 'getHeapCodeStatistics']);
  warnAll('os.loadavg', os, ['loadavg']);
  warnAll('process.execve', process, ['execve']);
  for (const owner of [fs, fs.promises]) {
    warnAll('mkdtempDisposable', owner, ['mkdtempDisposable', 'mkdtempDisposableSync']);
    warnAll('mkstemp', owner, ['mkstemp', 'mkstempSync']);
    warnAll('a file watcher', owner, ['watch', 'watchFile']);
  }
  // A referenced watcher would keep the real event loop from draining.
  for (const name of ['watch', 'watchFile']) {
    intercept(fs, name, (watch, ...args) => {
      const watcher = watch(...args);
      watcher.unref();
      return Object.assign(watcher, { ref: () => watcher });
    });
  }
  intercept(fs.promises, 'watch', (watch, file, options) => watch(file, { ...options, persistent: false }));

  // OpenSSL's own random numbers cannot be seeded.
  const { subtle } = crypto.webcrypto;
  const generators = ['generateKey', 'generateKeys', 'generateKeyPair', 'generatePrime'];
  const exchanges = [crypto.ECDH, crypto.DiffieHellman, crypto.DiffieHellmanGroup].map((each) => each.prototype);
  for (const owner of [crypto, subtle, ...exchanges]) {
    warnAll('key generation', owner, generators.flatMap((name) => [name, `${name}Sync`]));
  }
  const isRandomized = (algorithm) => /DSA|PSS|OAEP/i.test(algorithm?.name ?? algorithm);
  warnAll('a randomized signature', crypto, ['sign'], (_algorithm, _data, key) => signsRandomly(key));
  warnAll('a randomized signature', crypto.Sign.prototype, ['sign'], signsRandomly);
  warnAll('a randomized signature', subtle, ['sign'], isRandomized);
  warnAll('randomized encryption', crypto, ['publicEncrypt']);
  warnAll('randomized encryption', subtle, ['encrypt'], isRandomized);
}

function installRefusals() {
  const refuseAll = (feature, owner, ...names) => {
    for (const name of names.filter((each) => each in owner)) {
      owner[name] = function () {
        refuse(feature);
      };
    }
  };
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
    if (timer?.deadlineUs <= state.nowUs) return (timer.repeats ? timer.refresh() : timer.unschedule()).run();
    if (pendingReads.length > 0 && state.input.length > 0) return pendingReads.shift()();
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

// Returns whether a real process would keep running.
function hasWork() {
  const { stdin } = process;
  const isPaused = stdin.isPaused() && stdin.listenerCount('readable') === 0;
  if (readsStdin && isStdinReferenced && !stdin.destroyed && !isPaused) return true;
  if (pendingReads.length > 0 || referencedPorts.size > 0) return true;
  return [...immediates, ...timers].some((timer) => timer.isReferenced);
}

function installEventLoop() {
  const { emit } = process;
  process.emit = function (event, ...args) {
    if (event !== 'beforeExit' || !hasWork()) return emit.call(this, event, ...args);
    realSetImmediate(runNextCallback);
    return true;
  };
}

installTimers();
installAtomics();
installDates(globalThis);
installClocks();
installEventTimes();
installLoopStatistics();
installRandomness();
installContexts();
installProcessIds();
installChannels();
installStreams();
installStdinFiles();
installFileTimes();
installDisk((callback, delayUs) => Object.assign(new Timer(callback, 0, [], false), { delayUs }).refresh());
installTemporaryNames();
installWarnings();
installRefusals();
installEventLoop();
if (process.env.FAULTLINE_STOP) require('./inspector.cjs');
require('module').syncBuiltinESMExports();
