// The README's table. It has the same rows and peers whoever wins, and words each result by one rule.
import { rangeOf, systemOf, where } from './layouts.mjs';
import { figure, ms, table, us } from './markdown.mjs';

/** @typedef {import('./layouts.mjs').Row} Row */

/**
 * `advantage` is above 1 if Kimberlite does better. A smaller lead than this margin often reverses in the next run.
 * @type {(advantage: number, better: string, worse: string) => string}
 */
export function verdict(advantage, better, worse) {
  const margin = 4 / 3;
  return advantage > margin ? better : advantage < 1 / margin ? worse : 'No clear winner';
}

/** @type {(rows: Row[]) => string[][]} */
function rates(rows) {
  const loads = {
    wholesale: "TPC-C's five transactions on two warehouses, 32 callers without pauses; PostgreSQL at read committed",
    'transfers-many': 'Transfers, 1,000 callers on ten shared connections; PostgreSQL has a pool of 64',
    'transfers-connections': 'Transfers, 1,000 callers with a connection each',
    'transfers-one': 'Transfers, one caller',
    'list-route': 'A route that lists 20 rows, 64 connections; the peer has a Node server',
    'add-route': 'A route that adds a row, the same',
  };
  return Object.entries(loads).flatMap(([workload, load]) => {
    const [ours, ...peers] = where(rows, { workload });
    return peers.map((peer, i) => [
      ...(i === 0 ? [load, `${figure(ours.perSecond)} a second`] : ['', '']),
      `${systemOf(peer)}: ${figure(peer.perSecond)}`,
      `${verdict(peer.ratio, 'Faster', 'Slower')}: ${figure(peer.ratio)} times its rate (${rangeOf(peer)} by round)`,
    ]);
  });
}

/** @type {(rows: Row[]) => string[][]} */
function deliveries(rows) {
  const loads = {
    1: "The servers' CPU for a delivery through a topic: one room of 1,000, five messages a second; NATS does not sync",
    100: 'The same in 100 rooms of ten, with 100 messages a second in all',
  };
  return Object.entries(loads).map(([rooms, load]) => {
    const [ours, nats] = where(rows, { load: 'topic', rooms: Number(rooms) });
    const result = `${verdict(nats.ratio, 'Cheaper', 'Costlier')}: ${figure(1 / nats.ratio)} times its cost`;
    return [load, us(ours.us), `NATS: ${us(nats.us)}`, result];
  });
}

/** @type {(gaps: Row[]) => string[][]} */
function pauses(gaps) {
  const loads = {
    'kill -9': 'Pause in writes after `kill -9` of the primary: median of seven, with TLS and files in memory',
    SIGTERM: 'The same after SIGTERM, as in a restart',
  };
  return Object.entries(loads).map(([fault, load]) => {
    const [ours, etcd] = ['this build', 'etcd'].map((system) => where(gaps, { fault, system })[0].medianMs);
    return [load, ms(ours), `etcd: ${ms(etcd)}`, verdict(etcd / ours, 'Shorter', 'Longer')];
  });
}

/** @type {(results: { compare: Row[], broadcast: Row[], failover: { gaps: Row[] } }) => string} */
export const headlines = ({ compare, broadcast, failover }) =>
  table(
    ['Load and conditions', 'Kimberlite', 'Peer', 'Result'],
    [...rates(compare), ...deliveries(broadcast), ...pauses(failover.gaps)],
  );
