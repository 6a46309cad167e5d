// The process of one system in cost.mjs. It answers each message of its parent.
import { on } from 'node:events';
import { Session } from 'node:inspector/promises';
import { kimberlite } from './kimberlite.mjs';
import { loads } from './loads.mjs';
import { maps, sqlite } from './plain-systems.mjs';

const options = JSON.parse(process.argv[2]);
const messages = on(process, 'message');
process.on('disconnect', () => process.exit(1));

const load = loads[options.load](options.rows);
const takeTurn = await (options.checkout === undefined ? { maps, sqlite }[options.name] : kimberlite)(load, options);
// The calls should not pay for the garbage of loading the tables.
globalThis.gc();

const inspector = new Session();
let serial = 0;

const handlers = {
  pid: () => process.pid,
  turn() {
    const calls = Array.from({ length: load.perTurn }, () => load.nextCall(serial++));
    const { answerAt, ...times } = takeTurn(calls);
    return {
      figures: Object.fromEntries(Object.entries(times).map(([name, us]) => [name, us / calls.length])),
      // Decoding all answers would make garbage that the next turn pays for.
      answers: [answerAt(0), answerAt(calls.length - 1)],
    };
  },
  async startProfile() {
    inspector.connect();
    await inspector.post('Profiler.enable');
    await inspector.post('Profiler.setSamplingInterval', { interval: 250 });
    return inspector.post('Profiler.start');
  },
  stopProfile: async () => (await inspector.post('Profiler.stop')).profile,
};
for await (const [message] of messages) process.send(await handlers[message]());
