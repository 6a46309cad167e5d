// One system of broadcast.mjs, with its publisher and all its subscribers.
import { on } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { bare, kimberlite, nats } from './broadcast-systems.mjs';
import { range, until } from './servers.mjs';
import { usage } from './usage.mjs';

const options = JSON.parse(process.argv[2]);
const requests = on(process, 'message');
// The servers stop on `exit`.
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(1));

/** More subscribers that connect at once could time out. */
const connectingMax = 25;
/** The time in which the timers that became due while the system was stopped have fired. */
const settleMs = 300;
const text = 'x'.repeat(100);

const system = await { kimberlite, nats, bare }[options.system](options);
let [load, rooms, rate] = [undefined, 0, 0];
/** For each subscriber: its room, the id of its latest message, and `leave`. */
let subscribers = [];
/** The id of each room's latest message. */
let latest = [];
let nextId = 0;
let delays = [];

function publish() {
  const id = nextId++;
  latest[id % rooms] = id;
  return load.publish({ room: id % rooms, id, at: performance.now(), text });
}

const haveAll = async () => subscribers.every(({ room, heard }) => heard === latest[room]);

/** Publishes at the fixed rate, without waiting for replies, and then waits for the last deliveries. */
async function broadcast(seconds) {
  const startMs = performance.now();
  const sent = [];
  for (const i of range(Math.ceil(rate * seconds))) {
    sent.push(publish());
    const waitMs = startMs + (1000 * (i + 1)) / rate - performance.now();
    if (waitMs > 0) await sleep(waitMs);
  }
  await Promise.all(sent);
  await until('the last deliveries', haveAll);
}

async function addSubscriber(index) {
  const subscriber = { room: index % rooms, heard: -1 };
  subscriber.leave = await load.subscribe(subscriber.room, ({ id, at }) => {
    subscriber.heard = id;
    delays.push(performance.now() - at);
  });
  subscribers.push(subscriber);
}

/** Replaces the subscribers with those of another load, and warms up. */
async function prepare(request) {
  await Promise.all(subscribers.map(({ leave }) => leave()));
  [load, subscribers, latest] = [system.loads[request.load], [], []];
  ({ rooms, rate } = request);
  if (load !== undefined) {
    for (let first = 0; first < options.subscribers; first += connectingMax) {
      const count = Math.min(connectingMax, options.subscribers - first);
      await Promise.all(range(count).map((i) => addSubscriber(first + i)));
    }
    // A subscription may start after its client has connected, and then misses the first of these messages.
    await until('every subscriber', async () => {
      await Promise.all(range(rooms).map(publish));
      for (let waits = 0; waits < 20 && !(await haveAll()); waits++) await sleep(100);
      return haveAll();
    });
    await broadcast(request.warmUp);
  }
  // The other systems idle at almost no cost, and NATS would lose messages during the election after a stop.
  return { hasLoad: load !== undefined, pids: options.system === 'kimberlite' ? [process.pid, ...system.pids] : [] };
}

function serverCounts() {
  const total = { us: 0, wakeUps: 0, calls: 0 };
  for (const pid of system.pids) {
    const { runningNs, slices } = usage(pid);
    total.us += runningNs / 1000;
    total.wakeUps += slices;
    for (const [, count] of readFileSync(`/proc/${pid}/io`, 'utf8').matchAll(/^sysc[rw]: (\d+)/gm))
      total.calls += Number(count);
  }
  return total;
}

/** What the servers use while `work` runs. Reading the frames costs them time, so that has a longer span of its own. */
async function spent(work) {
  const [framesBefore, framesStartMs] = [await system.frames(), performance.now()];
  const [before, startMs] = [serverCounts(), performance.now()];
  await work();
  const [after, ms] = [serverCounts(), performance.now() - startMs];
  const used = Object.entries(after).map(([name, count]) => [name, { count: count - before[name], ms }]);
  const frames = { count: (await system.frames()) - framesBefore, ms: performance.now() - framesStartMs };
  return { ...Object.fromEntries(used), frames };
}

async function measure({ seconds, idleSeconds }) {
  await sleep(settleMs);
  await broadcast(1 / rate);
  const idle = await spent(() => sleep(1000 * idleSeconds));
  const firstId = nextId;
  delays = [];
  const busy = await spent(() => broadcast(seconds));
  const sizes = range(rooms).map((room) => subscribers.filter((each) => each.room === room).length);
  const expected = range(nextId - firstId).reduce((sum, i) => sum + sizes[(firstId + i) % rooms], 0);
  if (delays.length !== expected) throw new Error(`${delays.length} deliveries arrived instead of ${expected}`);
  delays.sort((a, b) => a - b);
  const idlePerMs = (name) => idle[name].count / idle[name].ms;
  const perDelivery = (name) => (busy[name].count - idlePerMs(name) * busy[name].ms) / expected;
  const perIdleMinute = (name) => (60_000 * idlePerMs(name)) / subscribers.length;
  return {
    perSecond: (1e6 * expected) / busy.us.count,
    us: busy.us.count / expected,
    usWithoutIdle: perDelivery('us'),
    p50Ms: delays[Math.floor(0.5 * (expected - 1))],
    p99Ms: delays[Math.floor(0.99 * (expected - 1))],
    frames: perDelivery('frames'),
    calls: perDelivery('calls'),
    wakeUps: perDelivery('wakeUps'),
    idlePercent: idlePerMs('us') / 10,
    idleFrames: perIdleMinute('frames'),
    idleCalls: perIdleMinute('calls'),
    idleWakeUps: perIdleMinute('wakeUps'),
  };
}

for await (const [request] of requests) process.send(await ('load' in request ? prepare(request) : measure(request)));
