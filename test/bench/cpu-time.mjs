// The CPU time and memory of a system's processes. Linux only.
import { readFileSync } from 'node:fs';
import { cpuSeconds } from '../e2e/fuzz/processes.mjs';

/** @typedef {Record<string, number[]>} Processes Process ids by role. */

/** @type {(pid: number) => number[]} */
const childrenOf = (pid) =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number);

/** @type {(replicas: number[][]) => Processes} */
const byRole = (replicas) => Object.fromEntries(replicas.map((pids, i) => [i === 0 ? 'primary' : `backup${i}`, pids]));

/**
 * Takes the primary first. A server includes its children, because PostgreSQL has one for each connection.
 * @type {(pids: number[]) => Processes}
 */
export const serverProcesses = (pids) => byRole(pids.map((pid) => [pid, ...childrenOf(pid)]));

/**
 * `app` is the nodes' processes of actions and routes.
 * @type {(cluster: import('@kimberlite/drill').ProcessCluster) => Promise<Processes>}
 */
export async function clusterProcesses(cluster) {
  const replicas = new Set([await cluster.primary(), ...cluster.members.map(({ replica }) => replica)]);
  const pids = [...replicas].flatMap((replica) => cluster.pid(replica) ?? []);
  const app = pids.flatMap(childrenOf);
  return { ...byRole(pids.map((pid) => [pid])), ...(app.length > 0 ? { app } : {}) };
}

/** @type {(read: (pid: number) => number) => (pid: number) => number} */
const zeroOnceEnded = (read) => (pid) => {
  try {
    return read(pid);
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return 0;
    throw error;
  }
};

const processUs = zeroOnceEnded((pid) => 1e6 * cpuSeconds(pid));
const mainThreadUs = zeroOnceEnded((pid) => Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1000);
/** A page that several processes share, as PostgreSQL's do, counts in equal parts. */
const residentMiB = zeroOnceEnded(
  (pid) => Number(/^Pss:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1] ?? 0) / 1024,
);

const sum = (numbers) => numbers.reduce((total, each) => total + each, 0);

/**
 * Returns a function that gives the CPU microseconds per call since now. `clientUs` is this process's. Each role has a figure for
 * all threads, such as `primaryUs`, one for the main threads, such as `primaryThreadUs`, and its memory at the end, such as
 * `primaryMiB`. A process that starts or ends meanwhile, such as a vacuum worker, does not count.
 * @type {(processes: Processes) => (calls: number) => Record<string, number>}
 */
export function startCpuMeter(processes) {
  function start(figure, pids, read) {
    const before = pids.map(read);
    return (calls) => [
      figure,
      Number((sum(pids.map((pid, i) => Math.max(0, read(pid) - before[i]))) / calls).toFixed(1)),
    ];
  }
  const roles = Object.entries(processes);
  const meters = [
    start('clientUs', [process.pid], processUs),
    ...roles.map(([role, pids]) => start(`${role}Us`, pids, processUs)),
    ...roles.map(([role, pids]) => start(`${role}ThreadUs`, pids, mainThreadUs)),
    ...roles.map(([role, pids]) => () => [`${role}MiB`, Math.round(sum(pids.map(residentMiB)))]),
  ];
  return (calls) => Object.fromEntries(meters.map((meter) => meter(calls)));
}
