// Reports the operations that change or sync the node's data directory, and makes asynchronous ones take virtual time.
//
// The synchronous, callback, promise and stream APIs all call one native binding, so that is what this module patches.
// An asynchronous call passes it a request object, or a symbol that asks for a promise.
'use strict';

const { createHook } = require('async_hooks');
const { createHash } = require('crypto');
const fs = require('fs');
const path = require('path');
const { promisify } = require('util');
const simulator = require('./simulator.cjs');

const { FAULTLINE_DATA, FAULTLINE_DIRECTORIES, FAULTLINE_DISK, FAULTLINE_SEED } = process.env;
const { O_CREAT, O_DSYNC, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = fs.constants;
const { closeSync, existsSync, fstatSync, lstatSync, openSync, readdirSync, realpathSync, writeSync } = fs;
const DELAY_MAX_US = 200;
const SYNC_DELAY_MAX_US = 2000;
const LISTING_BATCH = 65_536; // entries
const SOURCE_FILE = /\.[cm]?[jt]sx?$/;
// Function of the binding -> the reported call, and the positions of the arguments that identify a changed file
const CHANGES = {
  open: ['open', 0],
  openFileHandle: ['open', 0],
  writeBuffer: ['write', 0],
  writeBuffers: ['write', 0],
  writeString: ['write', 0],
  ftruncate: ['truncate', 0],
  fsync: ['fsync', 0],
  fdatasync: ['fsync', 0],
  rename: ['rename', 0, 1],
  link: ['link', 0, 1],
  symlink: ['symlink', 1],
  copyFile: ['copy', 1],
  cpSyncCopyDir: ['copy', 1],
  cpSyncOverrideFile: ['copy', 1],
  unlink: ['remove', 0],
  rmdir: ['remove', 0],
  rmSync: ['remove', 0],
  mkdir: ['mkdir', 0],
};
const READS = ['access', 'fstat', 'lstat', 'read', 'readBuffers', 'readdir', 'readdirRecursive', 'stat'];
const opened = new Map(); // descriptor -> { file, isSynced }. An entry can outlive its descriptor.
let binding;
let root;
let lastDelay = { atUs: -1, count: 0 };

// Returns the path at or below `file` that has the inode of `stats`, if any.
function findFile(file, stats) {
  try {
    const own = lstatSync(file);
    if (own.ino === Number(stats.ino) && own.dev === Number(stats.dev)) return file;
    const names = own.isDirectory() ? readdirSync(file) : [];
    return names.map((name) => findFile(path.join(file, name), stats)).find(Boolean);
  } catch {
    return undefined;
  }
}

// Returns an absolute path in which only the last component can be a symbolic link.
function resolve(file) {
  const parent = path.dirname(file);
  return path.join(existsSync(parent) ? realpathSync.native(parent) : resolve(parent), path.basename(file));
}

function findDescriptor(fd) {
  const entry = opened.get(fd);
  if (!entry?.file) return undefined;
  const stats = fstatSync(fd);
  entry.file = findFile(entry.file, stats) ?? findFile(root, stats); // it may have been renamed
  return entry.file;
}

// Returns the place of a path or a descriptor in the data directory, or '' if it is elsewhere.
function locate(file) {
  try {
    const absolute = typeof file === 'number' ? findDescriptor(file) : resolve(path.resolve(String(file)));
    return `${absolute}/`.startsWith(`${root}/`) ? absolute.slice(root.length + 1) || '.' : '';
  } catch {
    return ''; // the operation itself reports it
  }
}

function report(body) {
  simulator.report(body);
  if (FAULTLINE_DISK === 'wait') simulator.readLine();
}

// Reports an operation, and returns the function to call when it has ended.
function announce(call, places) {
  if (!call || places.length === 0) return () => {};
  report({ type: 'file', call, paths: places.map((place) => Buffer.from(place).toString('base64')) });
  return () => FAULTLINE_DISK === 'wait' && report({ type: 'done' });
}

function classifyOpen(file, flags) {
  if (existsSync(file)) return flags & O_TRUNC ? 'truncate' : null;
  return flags & O_CREAT ? 'create' : null;
}

// Returns whether a call outside the data directory writes or syncs a file, which the node may move in later.
function isFollowedOutside(call, [file, flags]) {
  if (!FAULTLINE_DIRECTORIES) return false;
  if (call === 'open') return Boolean(flags & (O_WRONLY | O_RDWR));
  return (call === 'write' || call === 'fsync') && file > 2 && statRegularFile(file) !== undefined;
}

function statRegularFile(fd) {
  try {
    const stats = fstatSync(fd, { bigint: true });
    return stats.isFile() ? stats : undefined;
  } catch {
    return undefined; // the operation itself reports it
  }
}

function announceOutside(call, fd) {
  const before = FAULTLINE_DISK === 'wait' && (call === 'write' || call === 'fsync') && statRegularFile(fd);
  if (!before) return () => {};
  const oldSize = call === 'fsync' || opened.get(fd)?.isSynced ? null : Number(before.size);
  return () => {
    const size = Number((statRegularFile(fd) ?? before).size);
    simulator.report({ type: 'outside', file: [`${before.dev}:${before.ino}`, oldSize, size] });
  };
}

// Like `announce`, but the returned function takes the operation's result, and keeps track of descriptors.
function begin(call, places, [file, flags]) {
  const reported = call === 'open' ? classifyOpen(file, flags) : call;
  const end = FAULTLINE_DIRECTORIES && places.length === 0 ? announceOutside(call, file) : announce(reported, places);
  return (result) => {
    end();
    if (call === 'write' && opened.get(file)?.isSynced) announce('fsync', places)();
    if (call === 'open' && result !== undefined) {
      const absolute = places[0] ? path.join(root, places[0]) : path.resolve(String(file));
      const entry = { file: absolute, isSynced: flags & (O_SYNC | O_DSYNC) };
      opened.set(result.fd ?? result, entry);
    }
  };
}

// Concurrent operations can finish in any order, as they do in the real thread pool.
function chooseDelayUs(call) {
  const atUs = simulator.state.tickUs;
  lastDelay = { atUs, count: lastDelay.atUs === atUs ? lastDelay.count + 1 : 0 };
  const share = createHash('sha256').update(`${FAULTLINE_SEED} ${atUs} ${lastDelay.count}`).digest()[0] / 255;
  return Math.ceil((0.1 + 0.9 * share) * (call === 'fsync' ? SYNC_DELAY_MAX_US : DELAY_MAX_US));
}

function observe(name, [call, ...positions], schedule) {
  const original = binding[name];
  if (!original) return;
  binding[name] = (...args) => {
    const isRequest = (each) => each === binding.kUsePromises || each instanceof binding.FSReqCallback;
    const request = args.find(isRequest);
    const listPlaces = () => positions.map((position) => locate(args[position])).filter(Boolean);
    const places = call || request ? listPlaces() : [];
    if (places.length === 0 && !isFollowedOutside(call, args)) return original.apply(binding, args);
    const perform = (actual) => (call === 'fsync' ? undefined : original.apply(binding, actual)); // it only wastes time
    let result;
    if (!request) {
      const end = begin(call, places, args);
      try {
        result = perform(args);
        return result;
      } finally {
        end(result);
      }
    }
    // No other callback runs until the real operation has ended, because the real event loop has not drained.
    const run = async () => {
      await new Promise((wake) => schedule(wake, chooseDelayUs(call)));
      const end = begin(call, listPlaces(), args);
      try {
        result = await perform(args.map((each) => (each === request ? binding.kUsePromises : each)));
        return result;
      } finally {
        end(result);
      }
    };
    if (request === binding.kUsePromises) return run();
    // An exception in the callback must not become a rejection.
    const complete = (...results) => process.nextTick(() => request.oncomplete(...results));
    run().then((value) => (value === undefined ? complete(null) : complete(null, value)), complete);
    return undefined;
  };
}

// The fast path of `writeFileSync` makes several system calls, and a crash can strike between them.
function splitWriteFile() {
  const { writeFileUtf8 } = binding;
  binding.writeFileUtf8 = (file, text, flags, mode) => {
    if (!locate(file) && !isFollowedOutside(typeof file === 'number' ? 'write' : 'open', [file, flags])) {
      return writeFileUtf8.call(binding, file, text, flags, mode);
    }
    const fd = typeof file === 'number' ? file : openSync(file, flags, mode);
    try {
      return void writeSync(fd, text);
    } finally {
      if (fd !== file) closeSync(fd);
    }
  };
}

// Node.js 26 runs `readFile` and `writeFile` as native jobs, which open, transfer and close without calling the binding.
// This makes the job's `run` call `perform` instead. A job hides its arguments, so they are noted when it is created.
function replaceJob(jobName, functionName, toJobArguments, perform) {
  const Job = binding[jobName];
  if (!Job) return;
  let noted;
  // The promise API looks up the class on each call.
  binding[jobName] = function (...args) {
    noted = args;
    return new Job(...args);
  };
  // The callback API has its own reference to the class.
  const original = fs[functionName];
  fs[functionName] = (...args) => {
    noted = toJobArguments(...args);
    try {
      return original(...args);
    } finally {
      noted = undefined;
    }
  };
  const { run } = Job.prototype;
  Job.prototype.run = function () {
    if (!noted) return run.call(this);
    const args = noted;
    noted = undefined;
    // An exception in the callback must not become a rejection.
    const complete = (...results) => process.nextTick(() => this.ondone(...results));
    perform(...args).then((results) => complete(null, ...results), complete);
    return undefined;
  };
}

function splitFileJobs() {
  const [open, write, close] = [fs.open, fs.writeFile, fs.close].map(promisify);
  const toReadArguments = (file, options) => [file, options?.flag];
  // Given a descriptor and a size of 0 in place of the content, Node.js reads to the end and closes the file.
  const openForReading = async (file, flags) => [undefined, await open(file, flags), 0];
  replaceJob('ReadFileJob', 'readFile', toReadArguments, openForReading);

  const toWriteArguments = (file, data, options) => {
    const encoding = typeof options === 'string' ? options : options?.encoding;
    return [file, options?.flag || 'w', options?.mode, data, encoding];
  };
  replaceJob('WriteFileJob', 'writeFile', toWriteArguments, async (file, flags, mode, data, encoding) => {
    const fd = await open(file, flags, mode);
    try {
      await write(fd, data, { encoding });
    } finally {
      await close(fd);
    }
    return [];
  });
}

// The asynchronous `cp` of Node.js 26 copies a directory in one native job.
function observeCopyJob(schedule) {
  const { CpDirJob } = binding;
  if (!CpDirJob) return;
  binding.CpDirJob = function (...args) {
    const job = new CpDirJob(...args);
    const place = locate(args[1]);
    if (!place) return job;
    const delayed = { run: () => void schedule(start, chooseDelayUs('copy')) };
    function start() {
      const end = announce('copy', [place]);
      job.ondone = (...results) => {
        end();
        delayed.ondone(...results);
      };
      job.run();
    }
    return delayed;
  };
}

// `readdir` sorts its result, but `opendir` would show the order of the real file system.
function orderListings() {
  let prototype; // of the native directory handle, which only a hook can reach
  const hook = createHook({ init: (_id, _type, _trigger, handle) => (prototype ??= Object.getPrototypeOf(handle)) });
  hook.enable();
  fs.opendirSync(root).closeSync();
  hook.disable();
  const order = (namesAndTypes) => {
    const entries = namesAndTypes?.flatMap((name, index) => (index % 2 ? [] : [[name, namesAndTypes[index + 1]]]));
    return namesAndTypes && simulator.orderListing(entries, ([name]) => name).flat();
  };
  const { read } = prototype;
  prototype.read = function (encoding, _batch, ...rest) {
    const [request] = rest;
    const complete = request?.oncomplete;
    if (request) request.oncomplete = (error, result) => complete(error, order(result));
    return order(read.call(this, encoding, LISTING_BATCH, ...rest));
  };
}

// Node.js has no list of the loaded ES modules, but both of its loaders read files through these functions.
function reportImports() {
  for (const name of ['open', 'openFileHandle', 'readFileUtf8'].filter((each) => each in binding)) {
    const original = binding[name];
    binding[name] = (file, ...args) => {
      if (SOURCE_FILE.test(file)) simulator.reportImport(path.resolve(String(file)));
      return original.call(binding, file, ...args);
    };
  }
  const { dlopen } = process;
  process.dlopen = (module, file, ...args) => {
    simulator.reportImport(path.resolve(String(file)));
    return dlopen.call(process, module, file, ...args);
  };
}

// With node:ffi, a program can sync unobserved, as with Python's ctypes. Loading it to patch it would print a warning.
function reportForeignCalls() {
  if (!process.moduleLoadList.includes('NativeModule ffi')) return;
  simulator.state.onIdle = null;
  announce('ctypes', ['.'])();
}

// `schedule(callback, delayUs)` starts a virtual timer.
function installDisk(schedule) {
  const { emitWarning } = process;
  process.emitWarning = () => {}; // `process.binding` is deprecated
  binding = process.binding('fs');
  process.emitWarning = emitWarning;
  reportImports();
  if (!FAULTLINE_DISK) return;
  root = realpathSync.native(FAULTLINE_DATA);
  for (const [name, change] of Object.entries(CHANGES)) observe(name, change, schedule);
  for (const name of READS) observe(name, [null, 0], schedule);
  simulator.state.onIdle = reportForeignCalls;
  splitWriteFile();
  splitFileJobs();
  observeCopyJob(schedule);
  if (FAULTLINE_DIRECTORIES) orderListings();
}

module.exports = { findFile, installDisk };
