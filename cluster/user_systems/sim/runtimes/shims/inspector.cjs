// Opens the inspector in a rerun for the source debugger, and pauses in the user's code. `FAULTLINE_STOP` holds the
// request of `cluster.user_systems.sim.debugger.source`.
'use strict';

const inspector = require('inspector');
const simulator = require('./simulator.cjs');

const FIRST_STATEMENT = 1;
const DECODED = 2; // the program has parsed the message
const SEARCH_US = 1_000_000;
const request = JSON.parse(process.env.FAULTLINE_STOP);
const reached = new Set();

function callDebugger(call, fields) {
  simulator.report({ type: 'debug', call, ...fields });
  simulator.readLine();
}

function isUserScript({ url }) {
  return /^(file:|\/)/.test(url) && !url.includes(__dirname) && !url.includes('/node_modules/');
}

// A `debugger` statement would pause in this file. Instead, each of the user's statements gets a temporary breakpoint.
function pauseInUserCode() {
  const session = new inspector.Session();
  const scripts = [];
  session.connect();
  session.on('Debugger.scriptParsed', ({ params }) => scripts.push(params));
  session.post('Debugger.enable');
  for (const { scriptId, endLine } of scripts.filter(isUserScript)) {
    // A response has at most 1,000 locations.
    for (let lineNumber = 0; lineNumber <= endLine; lineNumber += 50) {
      const range = { start: { scriptId, lineNumber }, end: { scriptId, lineNumber: lineNumber + 50 } };
      session.post('Debugger.getPossibleBreakpoints', range, (_error, result) => {
        for (const location of result?.locations ?? []) session.post('Debugger.setBreakpoint', { location });
      });
    }
  }
  session.once('Debugger.paused', () => session.post('Debugger.disable'));
}

function reach(place) {
  if (simulator.state.tickUs < request.from_us || reached.has(place)) return;
  reached.add(place);
  if (request.search) {
    callDebugger('place', { number: place, wake: simulator.state.tickUs + (place === DECODED ? 0 : SEARCH_US) });
  } else if (place === request.place) {
    inspector.open(0, '127.0.0.1');
    callDebugger('inspector', { text: inspector.url() });
    inspector.waitForDebugger();
    pauseInUserCode();
  }
}

for (const name of ['wait', 'countBusyCalls']) {
  const original = simulator[name];
  simulator[name] = (...args) => {
    original(...args);
    reach(FIRST_STATEMENT);
  };
}
JSON.parse = new Proxy(JSON.parse, {
  apply(parse, self, args) {
    const value = Reflect.apply(parse, self, args);
    if (request.received && value?.id === request.received && value.body) reach(DECODED);
    return value;
  },
});
