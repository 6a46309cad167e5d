import fc from 'fast-check';
import { expect, test } from 'vitest';
import { damage, machine, rowCommand, setUp } from '../../../packages/wire/test/compact-calls.ts';
import { dataCommand } from '../../../packages/wire/test/data-commands.ts';
import { encodeCommands, encodeShapedCommand, joinCommands, validate } from '../../../packages/wire/src/index.ts';
import { buildRelease } from '../release/build.ts';
import { releases } from '../release/releases.ts';

// Applies request bodies of every form, intact and damaged, to a release and to this build under the release's protocol
// version.

const seed = 48_001;
const rows = [0, 1, 2].map((id) => ({ type: 'Upsert', tenantId: 1, table: 't', row: { id, n: id, s: 'a' } }) as const);
const commands = fc
  .sample(fc.oneof(dataCommand, dataCommand, rowCommand), { seed, numRuns: 3000 })
  .map(validate)
  .flatMap((valid) => (valid.ok ? [valid.value] : []));
const damages = fc.sample(damage, { seed, numRuns: 997 });

test.each(releases)('request bodies give the stored replies and hashes of release $name', (release) => {
  const wire = buildRelease(release).load('wire/index');
  const sides = [machine, wire.createKernelStateMachine()].map((each) => ({ machine: each, state: each.initial() }));
  let op = 0;
  const apply = (body: Uint8Array): void => {
    const request = {
      op: ++op,
      timestamp: 1.8e15 + op,
      client: 'c',
      session: 1,
      checksum: '',
      version: release.protocol,
    };
    const [ours, theirs] = sides.map((side) => {
      const { state, reply, storedReply = reply } = side.machine.apply(side.state, { body, ...request });
      side.state = state;
      return `${side.machine.stateHash(state)} ${Buffer.from(storedReply).toString('latin1')}`;
    });
    expect(ours, `op ${op}`).toBe(theirs);
  };
  apply(encodeCommands(setUp));
  for (const command of commands) {
    const released = [wire.encodeCommand, wire.encodeCompactCommand, wire.encodeShapedCommand]
      .map((encode) => encode?.(command))
      .flatMap((call) => (call ? [wire.joinCommands([call, call])] : []));
    const newest = encodeShapedCommand(command, undefined, true, Number.POSITIVE_INFINITY);
    for (const body of newest === null ? released : [...released, joinCommands([newest])]) {
      apply(encodeCommands(rows));
      apply(body);
      apply(damages[op % damages.length](new Uint8Array(body)));
    }
  }
});
