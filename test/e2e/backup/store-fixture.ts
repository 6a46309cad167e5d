import { mkdirSync, readdirSync } from 'node:fs';
import { expect } from 'vitest';
import { openStore } from '../../../packages/backup/src/objects/location.ts';
import { neverAborted, type ObjectStore } from '../../../packages/backup/src/objects/object-store.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { cliInProcess, startCli } from '../../support/cli.ts';
import { until } from '../../support/wait.ts';
import { type Workspace, workspace } from './fixture.ts';

/** A workspace whose commands get these variables, and keep their spool in `spool`. */
export function storeWorkspace(variables: Record<string, string>) {
  const space = workspace();
  mkdirSync(space.path('spool'));
  const env: Record<string, string> = { KIMBERLITE_BACKUP_SPOOL_DIR: space.path('spool'), ...variables };
  const cli: Workspace['cli'] = (...argv) => cliInProcess(argv, { directory: space.path(), env });
  const json: Workspace['json'] = async (...argv) => JSON.parse((await cli(...argv, '--json')).out);
  /** The names of the files in all spools. */
  const spooled = (): string[] => readdirSync(space.path('spool'), { recursive: true, encoding: 'utf8' });
  return { ...space, env, cli, json, spooled };
}

export type StoreWorkspace = ReturnType<typeof storeWorkspace>;

/** Starts `backup --follow` in a process of its own. `env` overrides the workspace's variables for the archiver only. */
export function archiveTo(space: StoreWorkspace, location: string, flags: readonly string[], env: object = {}) {
  const command = startCli(['backup', location, '--follow', ...flags], {
    cwd: space.path(),
    env: { ...space.env, ...env },
  });
  const reaches = (op: number): Promise<void> =>
    until(`${location} reaches op ${op}`, async () => {
      if (command.child.exitCode !== null) throw new Error(command.err);
      const { ranges = [] } = await space.json('inspect', 'archive', location);
      return ranges.at(-1)?.lastOp >= op;
    });
  const stop = async (): Promise<void> => expect((await command.kill('SIGTERM')).code, command.err).toBe(0);
  return { command, reaches, stop };
}

/** Waits until the workspace's only spool holds the op. */
export const spoolReaches = (space: StoreWorkspace, op: number): Promise<void> =>
  until(`the spool reaches op ${op}`, async () => {
    const spool = space.path('spool', readdirSync(space.path('spool'))[0] ?? '', 'archive');
    return (await space.json('inspect', 'archive', spool)).ranges.at(-1).lastOp >= op;
  });

/** Opens a store without keys until the calling test ends. */
export async function storeAt(location: string, env: Record<string, string>, usesMetadata = false) {
  const store = await openStore(location, { env, keys: null, usesMetadata, spoolDir: '', warn: () => {} });
  cleanUp(store.close);
  return store;
}

export async function namesIn(store: ObjectStore): Promise<string[]> {
  const names: string[] = [];
  for await (const name of store.list(neverAborted)) names.push(name);
  return names.sort();
}
