import { makePrepare, pipelineMax, type Prepare, type PrepareHeader, rootHeader } from '@kimberlite/base';
import { nodeHasher } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { CommittedOps } from '../src/network/committed-ops.ts';

const root = rootHeader('a'.repeat(32), nodeHasher);

function chain(from: PrepareHeader, length: number, view = 0): Prepare[] {
  if (length === 0) return [];
  const { cluster, op, id, timestamp } = from;
  const fields = { cluster, op: op + 1, view, parent: id, timestamp: timestamp + 1, body: new Uint8Array(4) };
  const prepare = makePrepare(fields, nodeHasher);
  return [prepare, ...chain(prepare.header, length - 1, view)];
}

const appliedAt = ({ header: { op, id } }: Prepare) => ({
  ok: true,
  op,
  id,
  position: 0,
  stateHash: '',
  completeTo: 0,
});

test('an op is released once a pipeline of ops or an applied op builds on it', () => {
  const log = chain(root, pipelineMax + 2);
  const ops = new CommittedOps(root);
  for (const { bytes } of log) ops.add(bytes);
  expect(ops.take()).toEqual(log.slice(0, 2));
  ops.confirm(appliedAt(log.at(-1)));
  expect(ops.take()).toEqual(log.slice(2));
  expect(ops.bytes).toBe(0);
});

test('a prepare that a later view replaced is never released', () => {
  const [replaced] = chain(root, 1);
  const [committed, next] = chain(root, 2, 1);
  const ops = new CommittedOps(root);
  ops.add(replaced.bytes);
  expect(() => ops.add(next.bytes)).toThrow('does not continue');
  expect(() => ops.confirm(appliedAt(committed))).toThrow('does not continue');
  expect(ops.take()).toEqual([]);
});

test('a node that lags behind the archive confirms nothing', () => {
  const [first, second] = chain(root, 2);
  expect(new CommittedOps(second.header).confirm(appliedAt(first))).toBe(false);
});
