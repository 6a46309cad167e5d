import { expect, vi } from 'vitest';
import { awsEnv, faultyStore, type S3Server } from '../../support/object-store.ts';
import { until } from '../../support/wait.ts';
import { singleNode, statusOf } from './fixture.ts';
import { archiveTo, storeWorkspace } from './store-fixture.ts';

/** A node, and archivers that take turns. Each has its own spool, and its own link to the store. */
export async function takingTurns(server: S3Server, prefix: string, ...flags: string[]) {
  const space = storeWorkspace(awsEnv(server.endpoint));
  const node = await singleNode(space);
  const url = `s3://backups/${prefix}`;
  const start = async (name: string, endpoint = node.endpoint) => {
    const link = await faultyStore(server);
    const own = ['--standby', '--name', name, '--spool-dir', name, '--endpoints', endpoint];
    return { name, link, ...archiveTo(space, url, [...own, ...flags], link.env) };
  };
  const archive = async () => (await statusOf(node)).archives?.[0];
  const shows = (archiver: string, ...standbys: string[]) =>
    vi.waitFor(async () => expect(await archive()).toMatchObject({ location: url, archiver, standbys }), 90_000);
  /** Writes, and expects the archive to reach the node's state without a gap. */
  const expectComplete = async (): Promise<void> => {
    await node.insert(3);
    const { op, stateHash } = await statusOf(node);
    await until(
      `op ${op} is stored`,
      async () => (await space.json('inspect', 'archive', url)).ranges?.at(-1).lastOp >= op,
    );
    expect(await space.json('verify', url, '--op', String(op))).toMatchObject({ ok: true, gaps: [], stateHash });
  };
  return { space, node, url, start, archive, shows, expectComplete };
}
