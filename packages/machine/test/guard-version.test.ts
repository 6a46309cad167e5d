import { type ClientId, op, type SessionNumber, sha256Hasher, type Timestamp } from '@kimberlite/base';
import { systemClient } from '@kimberlite/vsr';
import { packStable } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { defineMachine, z } from '../src/index.ts';
import { createCustomStateMachine } from '../src/runtime/index.ts';
import { callBody } from './replica.ts';

test("the guard gets each op's protocol version, so that a replay refuses only what was refused at the time", () => {
  const versions: (number | undefined)[] = [];
  const machine = createCustomStateMachine({
    machine: defineMachine({
      name: 'idle',
      version: 1,
      initial: () => 0,
      commands: { wait: z.object({}) },
      apply: (state) => ({ state }),
    }),
    guard: (run, version) => {
      versions.push(version);
      return run();
    },
  });
  const ops = [
    [systemClient, { type: 'SetMachine', name: 'idle', from: 0, version: 1 }, 5],
    ['1'.repeat(32) as ClientId, callBody('wait', {}), 6],
    ['1'.repeat(32) as ClientId, callBody('wait', {}), 7],
  ] as const;
  let state = machine.initial();
  for (const [i, [client, command, version]] of ops.entries()) {
    const body = packStable([command]);
    const request = { client, body, version, checksum: sha256Hasher(body), session: 1 as SessionNumber };
    ({ state } = machine.apply(state, { op: op(i + 1), timestamp: (i + 1) as Timestamp, ...request }));
  }
  expect(versions).toEqual([5, 6, 7]);
});
