import { rm } from 'node:fs/promises';
import { replicasMax } from '@kimberlite/base';
import { waitFor } from '@kimberlite/tooling';
import { answering, answerMsMax, awaitSign, demand, newProcesses } from '../evidence.ts';
import { acknowledgedMore, successors } from '../faults.ts';
import type { NodeStatus } from '../node-status.ts';
import { caughtUp, type RiggedInject, type RiggedStage } from './rigged.ts';

// Machines come and go, by the CLI commands in docs/operations/membership.md.

/** The primary's machine is gone with its disk. An empty one takes its place. */
export const lostMachine: RiggedInject = async (stage) => {
  const { rig } = stage;
  const { cluster } = rig;
  const before = await answering(stage);
  const primary = await cluster.primary();
  const { dataDir, config } = cluster.member(primary);
  const at = performance.now();
  await cluster.signal(primary, 'SIGKILL');
  await rm(dataDir, { recursive: true });
  let op = 0;
  const repair = async (): Promise<void> => {
    await rig.operate('recover', '--config', config, '--old-machine-is-gone');
    cluster.start(primary);
    op = await caughtUp(stage, primary);
  };
  const evidence = async () =>
    `${await newProcesses(stage, before, [primary])}; it started with an empty directory and caught up to op ${op}`;
  return { replicas: [primary], at, repair, evidence };
};

async function join(stage: RiggedStage, replica: number): Promise<void> {
  const { rig } = stage;
  const { config } = await rig.cluster.configure(replica);
  await rig.operate('member', 'add', '--config', config);
  rig.cluster.start(replica);
  await caughtUp(stage, replica);
  await rig.operate('member', 'promote', String(replica));
  await acknowledgedMore(stage, 100);
}

/**
 * The most attempts to remove a node. A primary cannot be removed, and a view change may give the node that role back
 * after the drill has transferred it away.
 */
const removeAttemptsMax = 5;

async function remove({ rig }: RiggedStage, replica: number): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      if ((await rig.cluster.primary()) === replica) await rig.operate('transfer');
      return await rig.operate('member', 'remove', String(replica));
    } catch (error) {
      if (attempt === removeAttemptsMax || (await rig.cluster.primary()) !== replica) throw error;
    }
  }
}

async function leave(stage: RiggedStage, replica: number): Promise<void> {
  const { cluster } = stage.rig;
  await remove(stage, replica);
  const hasStopped = async () => cluster.pid(replica) === undefined || undefined;
  await waitFor(`removed node ${replica} to stop`, hasStopped, { timeoutMs: answerMsMax, ...stage });
  await rm(cluster.member(replica).dataDir, { recursive: true });
  cluster.forget(replica);
  await acknowledgedMore(stage, 100);
}

const votersOf = ({ voters }: NodeStatus): string => [...voters].sort().join(', ');

/** Waits until every running node reports that exactly the running nodes vote. */
const allVote = (stage: RiggedStage): Promise<NodeStatus> =>
  awaitSign(stage, 'every node to report the new voters', async () => {
    const rows = await answering(stage);
    const expected = rows.map(({ replica }) => replica).join(', ');
    return rows.every((row) => votersOf(row) === expected) ? rows[0] : undefined;
  });

const joinersMax = 2;

/** Two nodes join, or one if only one more fits. Then as many of the earlier nodes leave, the primary first. */
export const growAndShrink: RiggedInject = async (stage) => {
  const { cluster } = stage.rig;
  const first = await allVote(stage);
  const primary = await cluster.primary();
  const unused = Array.from({ length: replicasMax }, (_, replica) => replica).filter((r) => !first.voters.includes(r));
  const joining = unused.slice(0, joinersMax);
  const leaving = [primary, ...successors(stage, primary)].slice(0, joining.length);
  const at = performance.now();
  for (const replica of joining) await join(stage, replica);
  const grown = await allVote(stage);
  const repair = async (): Promise<void> => {
    for (const replica of leaving) await leave(stage, replica);
  };
  const evidence = async (): Promise<string> => {
    const last = await allVote(stage);
    demand(last.epoch > first.epoch, `the cluster is still in epoch ${first.epoch}`);
    const groups = [first, grown, last].map((row) => `[${votersOf(row)}] in epoch ${row.epoch}`);
    return `the voters were ${groups.join(', then ')}; the removed nodes stopped themselves`;
  };
  return { replicas: [...joining, ...leaving], at, repair, evidence };
};
