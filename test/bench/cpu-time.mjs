// The CPU time of a system's processes. Linux only.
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
  const pids = [...replicas].map((replica) => cluster.pid(replica));
  const app = pids.flatMap(childrenOf);
  return { ...byRole(pids.map((pid) => [pid])), ...(app.length > 0 ? { app } : {}) };
}

/** @type {(pid: number) => number} */
function secondsWhileAlive(pid) {
  try {
    return cpuSeconds(pid);
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return 0;
    throw error;
  }
}

/**
 * Returns a function that gives the CPU microseconds per call since now: `clientUs` for this process, and a figure for each
 * role. A process that starts or ends meanwhile, such as a vacuum worker, does not count.
 * @type {(processes: Processes) => (calls: number) => Record<string, number>}
 */
export function startCpuMeter(processes) {
  const roles = Object.entries({ client: [process.pid], ...processes });
  const before = new Map(roles.flatMap(([, pids]) => pids.map((pid) => [pid, secondsWhileAlive(pid)])));
  const seconds = (pids) => pids.reduce((sum, pid) => sum + Math.max(0, secondsWhileAlive(pid) - before.get(pid)), 0);
  return (calls) =>
    Object.fromEntries(roles.map(([role, pids]) => [`${role}Us`, Number(((1e6 * seconds(pids)) / calls).toFixed(1))]));
}
