// The client of one system in transfers.mjs. It measures each load that its parent sends, and checks the total at the end.
import assert from 'node:assert/strict';
import { on } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { startCpuMeter } from './cpu-time.mjs';
import { latencyFigures, offerLoad } from './offered-load.mjs';
import { servedProcesses } from './servers.mjs';
import { accounts, kimberliteSystems, openingBalance, otherSystems } from './transfer-systems.mjs';

const options = JSON.parse(process.argv[2]);
const { callers, rate, skew } = options;
const messages = on(process, 'message');
// The systems stop their servers on `exit`.
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(1));

const cumulative = new Float64Array(accounts);
for (let i = 0, sum = 0; i < accounts; i++) cumulative[i] = sum += (i + 1) ** -skew;

const connections = rate > 0 ? options.connections : Math.min(options.connections, callers);
const system = await { ...kimberliteSystems, ...otherSystems }[options.system]({ ...options, connections });
for await (const [load] of messages) {
  if (load === 'check') {
    assert.equal(await system.total(), accounts * openingBalance, 'transfers leave the total unchanged');
    process.send({});
    continue;
  }
  const figures = await (rate > 0 ? openLoop(load) : closedLoop(load));
  process.send(Object.fromEntries(Object.entries(figures).map(([name, value]) => [name, Number(value.toFixed(2))])));
}

/** An account from 1 to `accounts`. */
function pick() {
  const point = Math.random() * cumulative[accounts - 1];
  let low = 0;
  for (let high = accounts - 1; low < high;) {
    const middle = (low + high) >> 1;
    if (cumulative[middle] < point) low = middle + 1;
    else high = middle;
  }
  return low + 1;
}

function transfer(lane) {
  const from = pick();
  let to = pick();
  while (to === from) to = pick();
  return system.transfer(lane, from, to);
}

/** Adds the processor time per transfer, and the checkpoints, to the figures that `load` returns. */
async function withCosts(seconds, load) {
  const cpuPerCall = startCpuMeter(await (system.processes ?? servedProcesses)());
  const checkpoints = system.checkpoints?.();
  const loaded = await load();
  assert.ok(seconds === 0 || loaded.perSecond > 0, 'a transfer was acknowledged');
  const figures = { ...loaded, ...cpuPerCall(loaded.perSecond * seconds) };
  return checkpoints === undefined ? figures : { ...figures, checkpoints: system.checkpoints() - checkpoints };
}

/** Each caller waits for its transfer before it starts the next. A failed call ends the run. */
async function closedLoop({ warmUp, seconds }) {
  let isRunning = true;
  let latencies = null;
  const lanes = Array.from({ length: callers }, async (_, lane) => {
    while (isRunning) {
      const beganMs = performance.now();
      await transfer(lane);
      latencies?.push(performance.now() - beganMs);
    }
  });
  await sleep(warmUp * 1000);
  const measured = [];
  const costs = await withCosts(seconds, async () => {
    const beganMs = performance.now();
    latencies = measured;
    await sleep(seconds * 1000);
    latencies = null;
    isRunning = false;
    return { perSecond: (1000 * measured.length) / (performance.now() - beganMs) };
  });
  await Promise.all(lanes);
  return { ...costs, ...latencyFigures(Float64Array.from(measured)), failed: 0 };
}

/** A call that is not made, because too many are in flight, counts as failed: the latencies do not show it. */
async function openLoop({ warmUp, seconds }) {
  await offerLoad(transfer, { opsPerSecond: rate, seconds: warmUp });
  return withCosts(seconds, async () => {
    const offered = await offerLoad(transfer, { opsPerSecond: rate, seconds });
    const { throughput, p50Ms, p99Ms, maxMs, errors, skipped, unanswered } = offered;
    return { perSecond: throughput, p50Ms, p99Ms, maxMs, failed: errors + skipped + unanswered };
  });
}
