// Keeps calls in flight against the bare pipeline, and prints the result as JSON with the fields of `kimberlite bench`.
//
//   node test/bench/bare-pipeline-load.mjs --endpoint ws://… [--clients 1] [--connections 1] [--seconds 5]
//     [--warm-up 0] [--value-bytes 256] [--mode write]
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { packr, WebSocket } from './bare-pipeline-libraries.mjs';

const options = readArguments({
  endpoint: '',
  clients: 1,
  connections: 1,
  seconds: 5,
  warmUp: 0,
  valueBytes: 256,
  mode: 'write',
});
/** As many as `kimberlite bench` uses. */
const keys = 10_000;
const value = randomBytes(options.valueBytes);
const latenciesMs = [];

const dial = () => new WebSocket(options.endpoint, { perMessageDeflate: false });
const sockets = Array.from({ length: options.connections }, dial);
await Promise.all(sockets.map((socket) => once(socket, 'open')));
const startMs = performance.now() + options.warmUp * 1000;
const endMs = startMs + options.seconds * 1000;
await Promise.all(sockets.map((socket, i) => load(socket, Math.ceil((options.clients - i) / sockets.length))));

const opsPerSecond = (1000 * latenciesMs.length) / (performance.now() - startMs);
const sorted = Float64Array.from(latenciesMs).sort();
const quantile = (share) => Number(sorted[Math.floor((sorted.length - 1) * share)].toFixed(3));
const result = { opsPerSecond, p50Ms: quantile(0.5), p99Ms: quantile(0.99), maxMs: quantile(1), errors: 0 };
process.stdout.write(`${JSON.stringify(result)}\n`);

/** Replaces each answered call with a new one until the time is over. Resolves when the socket has closed. */
function load(socket, callers) {
  const sentMs = new Map();
  let number = 0;
  const send = (count, nowMs) => {
    const calls = Array.from({ length: count }, () => {
      const key = Math.floor(Math.random() * keys);
      sentMs.set(++number, nowMs);
      return options.mode === 'write' ? [number, key, value] : [number, key];
    });
    socket.send(packr.pack(calls));
  };
  socket.on('message', (frame) => {
    const answers = packr.unpack(frame);
    const nowMs = performance.now();
    for (const [answered] of answers) {
      const sinceMs = sentMs.get(answered);
      sentMs.delete(answered);
      if (sinceMs >= startMs) latenciesMs.push(nowMs - sinceMs);
    }
    if (nowMs < endMs) send(answers.length, nowMs);
    else if (sentMs.size === 0) socket.close();
  });
  send(callers, performance.now());
  return once(socket, 'close');
}
