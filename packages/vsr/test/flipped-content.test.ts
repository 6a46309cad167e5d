import {
  type ClientId,
  type Checksum,
  concatBytes,
  makePrepare,
  type Prepare,
  requestNumber,
  rootHeader,
  sessionNumber,
  sha256Hasher,
} from '@kimberlite/base';
import { expect, test } from 'vitest';
import { createReplay, encodeBatch } from '../src/index.ts';
import { byteMachine, bytesOf } from './byte-machine.ts';
import { cluster } from './replica-of-three.ts';

/** Three clients that register and send by turns, and keep their last outcomes. */
function requests(count: number): readonly Prepare[] {
  const prepares: Prepare[] = [];
  let last = rootHeader(cluster, sha256Hasher);
  for (let op = 1; op <= count; op++) {
    const turn = (op - 1) % 3;
    const number = (op - 1 - turn) / 3;
    const body = bytesOf(number === 0 ? '' : `put ${op}`);
    const request = {
      client: `c${turn}`.repeat(16) as ClientId,
      session: sessionNumber(number === 0 ? 0 : turn + 1),
      number: requestNumber(number),
      floor: requestNumber(number === 0 ? 0 : Math.max(1, number - 3)),
      checksum: sha256Hasher(body),
      body,
    };
    const fields = { cluster, op, view: 1, parent: last.id, timestamp: last.timestamp + 10 };
    const prepare = makePrepare({ ...fields, body: encodeBatch([request]) }, sha256Hasher);
    prepares.push(prepare);
    last = prepare.header;
  }
  return prepares;
}

// As with the state itself (`kernel/test/flipped-state.slow.test.ts`): a wrong session stops no replica that goes on
// from it.
test('ops can be applied to any checkpoint that still decodes with a flipped bit', () => {
  const options = { cluster, hasher: sha256Hasher, stateMachine: byteMachine };
  const log = requests(60);
  const before = createReplay(options);
  for (const prepare of log.slice(0, 30)) expect(before.apply(prepare).ok).toBe(true);
  const whole = concatBytes([...before.content()]);
  const header = log[29]?.header;
  if (header === undefined) throw new Error('the last op');
  let applied = 0;
  for (let at = 0; at < whole.length; at++) {
    const damaged = whole.slice();
    damaged[at] = (damaged[at] ?? 0) ^ (1 << (at % 8));
    const replay = createReplay(options);
    const restoring = replay.restore({ header, contentBytes: damaged.length, checksum: '' as Checksum });
    if (!restoring.push(damaged).ok || !restoring.finish().ok) continue;
    for (const prepare of log.slice(30)) expect(replay.apply(prepare).ok).toBe(true);
    applied += 1;
  }
  expect(applied).toBeGreaterThan(300);
});
