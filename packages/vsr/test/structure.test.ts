import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { sha256Hasher } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { cloneReplica, createReplica, initialDurableState } from '../src/index.ts';

const source = fileURLToPath(new URL('../src', import.meta.url));

/** From the bottom up. The package's README describes them. */
const layers = ['protocol', 'core', 'state', 'actions', 'handlers', 'entry points'];

function layerOf(file: string): string {
  const folder = dirname(file);
  if (folder === '.') return 'entry points';
  if (folder === 'protocol' || folder === 'core') return folder;
  if (file.endsWith('/state.ts')) return 'state';
  return file.endsWith('handlers.ts') ? 'handlers' : 'actions';
}

test('no module imports a value from a higher layer', () => {
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'));
  expect(new Set(files.map(layerOf))).toEqual(new Set(layers));
  const upward = files.flatMap((file) =>
    [...readFileSync(join(source, file), 'utf8').matchAll(/^(?:import|export) [{*][^;]*from '(\.[^']*)';/gm)]
      .map(([, path]) => join(dirname(file), path))
      .filter((target) => layers.indexOf(layerOf(target)) > layers.indexOf(layerOf(file)))
      .map((target) => `${file} imports ${target}`),
  );
  expect(upward).toEqual([]);
});

const booted = () =>
  createReplica({
    cluster: '1'.repeat(32),
    replica: 0,
    replicaCount: 3,
    hasher: sha256Hasher,
    seed: 1,
    nonce: '',
    stateMachine: { initial: () => 0 },
    durable: initialDurableState(),
    recovered: { slots: [], head: 0, headCertain: true },
  });

test('a clone shares no sub-protocol state, and no collection in one that changes in place', () => {
  const replica = booted();
  const clone = cloneReplica(replica);
  const immutable = ['machine', 'timing', 'root', 'group', 'quorums', 'durable', 'divergence', 'checkpointing.damaged'];
  const shared = Object.entries(replica).flatMap(([part, state]) => {
    if (typeof state !== 'object' || state === null) return [];
    if (state === clone[part]) return [part];
    return Object.entries(state)
      .filter(([name, value]) => (value instanceof Map || value instanceof Set) && value === clone[part][name])
      .map(([name]) => `${part}.${name}`);
  });
  expect(shared.sort()).toEqual(immutable.sort());
});

test('the field names of the first release still read and write the state', () => {
  const replica = booted();
  for (const name of Object.getOwnPropertyNames(Object.getPrototypeOf(replica)))
    expect(replica[name], name).toBeDefined();
  expect(replica.log).toBe(replica.wal.entries);
  const clone = cloneReplica(replica);
  clone.viewChangeAttempts = 3;
  expect([clone.viewChange.attempts, replica.viewChangeAttempts]).toEqual([3, 0]);
});
