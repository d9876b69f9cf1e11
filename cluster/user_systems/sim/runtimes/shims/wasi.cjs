// Runs a Go program that was built for WASI preview 1, in virtual time. Usage: node wasi.cjs MODULE [ARGUMENT...]
//
// A WebAssembly module has one thread and reaches the outside only through these calls, so it is deterministic.
// Goroutines are not preempted.
'use strict';

const { readFileSync } = require('fs');
const { setFlagsFromString } = require('v8');
const simulator = require('./simulator.cjs');

const { state } = simulator;
const ERRNO = { success: 0, again: 6, badf: 8 };
const EVENT = { clock: 0, read: 1 };
const CLOCK_REALTIME = 0;
const FLAG_NONBLOCK = 4;
const ROOT_FD = 3; // Go opens every file relative to this directory
const SUBSCRIPTION_BYTES = 48;
const EVENT_BYTES = 32;
const DIRENT_BYTES = 24; // followed by the name
const MONOTONIC_START_NS = 1_000_000_000n; // Go treats a monotonic time of zero as a failure
const YIELD_COST = 20; // in busy calls

let memory;
// Views are created on each use, because growing the memory invalidates them.
const bytesAt = (address, length) => Buffer.from(memory.buffer, address, length);
const readU32 = (address) => bytesAt(address, 4).readUInt32LE();
const writeU32 = (address, value) => bytesAt(address, 4).writeUInt32LE(value);
const readVector = (address) => bytesAt(readU32(address), readU32(address + 4));

// Returns the two calls through which a program reads a list of strings.
function exportStrings(prefix, strings) {
  const encoded = strings.map((text) => Buffer.from(`${text}\0`));
  return {
    [`${prefix}_sizes_get`](countAddress, sizeAddress) {
      writeU32(countAddress, encoded.length);
      writeU32(sizeAddress, Buffer.concat(encoded).length);
      return ERRNO.success;
    },
    [`${prefix}_get`](pointers, address) {
      for (const [index, text] of encoded.entries()) {
        writeU32(pointers + 4 * index, address);
        address += text.copy(bytesAt(address, text.length));
      }
      return ERRNO.success;
    },
  };
}

function pollOneoff(subscriptionsAddress, eventAddress, count, eventCountAddress) {
  const subscriptions = Array.from({ length: count }, (_, index) =>
    bytesAt(subscriptionsAddress + index * SUBSCRIPTION_BYTES, SUBSCRIPTION_BYTES),
  );
  const clock = subscriptions.find((subscription) => subscription[8] === EVENT.clock);
  const read = subscriptions.find((subscription) => subscription[8] === EVENT.read);
  const deadlineUs = clock ? state.nowUs + Math.ceil(Number(clock.readBigUInt64LE(24)) / 1000) : Infinity;
  const canRead = () => read !== undefined && state.input.length > 0;
  while (!canRead() && state.nowUs < deadlineUs) simulator.wait(deadlineUs);
  const ready = canRead() ? read : clock;
  const event = bytesAt(eventAddress, EVENT_BYTES).fill(0);
  ready.copy(event, 0, 0, 8); // the program's own tag
  event[10] = ready[8];
  writeU32(eventCountAddress, 1);
  return ERRNO.success;
}

let fileHost;

// Passes a call on a path or an open file to Node.js's own WASI host, which most programs never need to load.
function callFileHost(name, args) {
  if (fileHost === undefined) {
    fileHost = new (require('wasi').WASI)({ version: 'preview1', preopens: { '/': '/' } });
    fileHost.initialize({ exports: { memory } });
  }
  return fileHost.wasiImport[name](...args);
}

const listings = new Map(); // descriptor -> its directory entries, each of which starts with the cookie of the next

// Implements `fd_readdir` in the order that the seed decides. A cookie is an index into the listing.
function readDirectory(fd, address, length, cookie, usedAddress) {
  if (cookie === 0n) {
    const entries = [];
    do {
      const next = entries.at(-1)?.readBigUInt64LE() ?? 0n;
      const error = callFileHost('fd_readdir', [fd, address, length, next, usedAddress]);
      if (error) return error;
      entries.push(...splitEntries(Buffer.from(bytesAt(address, readU32(usedAddress)))));
    } while (readU32(usedAddress) === length);
    listings.set(fd, simulator.orderListing(entries, (entry) => entry.subarray(DIRENT_BYTES)));
    listings.get(fd).forEach((entry, index) => entry.writeBigUInt64LE(BigInt(index + 1)));
  }
  writeU32(usedAddress, Buffer.concat(listings.get(fd).slice(Number(cookie))).copy(bytesAt(address, length)));
  return ERRNO.success;
}

function* splitEntries(bytes) {
  while (bytes.length >= DIRENT_BYTES) {
    const size = DIRENT_BYTES + bytes.readUInt32LE(16);
    if (size <= bytes.length) yield bytes.subarray(0, size);
    bytes = bytes.subarray(size);
  }
}

// Go takes its working directory from PWD.
const variables = Object.entries({ ...process.env, PWD: process.cwd() }).map(([name, value]) => `${name}=${value}`);
const calls = {
  ...exportStrings('args', ['node', ...process.argv.slice(3)]),
  ...exportStrings('environ', variables.sort()),
  poll_oneoff: pollOneoff,
  proc_exit: (code) => process.exit(code),
  fd_close: () => ERRNO.success,
  fd_fdstat_set_flags: () => ERRNO.success,
  fd_filestat_get: () => ERRNO.badf,
  fd_sync: () => ERRNO.success,

  sched_yield() {
    simulator.countBusyCalls(YIELD_COST);
    return ERRNO.success;
  },

  clock_time_get(clock, _precision, address) {
    const startNs = clock === CLOCK_REALTIME ? simulator.EPOCH_NS : MONOTONIC_START_NS;
    bytesAt(address, 8).writeBigUInt64LE(startNs + BigInt(simulator.readClockUs()) * 1000n);
    return ERRNO.success;
  },

  random_get(address, length) {
    simulator.randomBytes(length).copy(bytesAt(address, length));
    return ERRNO.success;
  },

  fd_fdstat_get(fd, address) {
    // If stdin were blocking, one read would stop every goroutine.
    bytesAt(address, 24).fill(0).writeUInt16LE(fd === 0 ? FLAG_NONBLOCK : 0, 2);
    return ERRNO.success;
  },

  fd_read(fd, vectors, _count, lengthAddress) {
    if (fd !== 0) return ERRNO.badf;
    if (state.input.length === 0) return ERRNO.again;
    writeU32(lengthAddress, simulator.takeInput(readVector(vectors)));
    return ERRNO.success;
  },

  fd_write(fd, vectors, count, lengthAddress) {
    if (fd !== 1 && fd !== 2) return ERRNO.badf;
    const data = Buffer.concat(Array.from({ length: count }, (_, index) => readVector(vectors + 8 * index)));
    simulator.write(fd, data);
    writeU32(lengthAddress, data.length);
    return ERRNO.success;
  },

  fd_prestat_get(fd, address) {
    if (fd !== ROOT_FD) return ERRNO.badf;
    bytesAt(address, 8).fill(0).writeUInt32LE('/'.length, 4);
    return ERRNO.success;
  },

  fd_prestat_dir_name(_fd, address) {
    bytesAt(address, 1).write('/');
    return ERRNO.success;
  },
};

// A typical run needs less than a second of CPU time, and V8's optimizing compiler would triple that. These flags make
// V8 compile each function once, on its first call. On the command line, they would slow the startup of Node.js.
setFlagsFromString('--no-opt --no-wasm-dynamic-tiering --no-wasm-tier-up');
setFlagsFromString('--wasm-lazy-compilation --wasm-lazy-validation');
const program = new WebAssembly.Module(readFileSync(process.argv[2]));
for (const { name } of WebAssembly.Module.imports(program)) {
  const call = calls[name] ?? (() => simulator.refuse(`the WASI call ${name}`));
  if (name.startsWith('path_')) {
    calls[name] = (...args) => callFileHost(name, args);
  } else if (/^fd_(?!prestat|sync)/.test(name)) {
    calls[name] = (...args) => (args[0] > ROOT_FD ? callFileHost(name, args) : call(...args));
  } else {
    calls[name] = call;
  }
}
if (process.env.FAULTLINE_DIRECTORIES) calls.fd_readdir = readDirectory;
const instance = new WebAssembly.Instance(program, { wasi_snapshot_preview1: calls });
memory = instance.exports.memory;
instance.exports._start();
