import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { sha256Hasher } from '@kimberlite/base';
import type { Command } from '@kimberlite/kernel';
import { type AppliedRequest, systemClient } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { Draw } from '../../../packages/kernel/test/histories/draw.ts';
import { directoryForTest } from '../../support/files.ts';
import { bankTables, writeBank } from '../release/bank.ts';
import { type Build, buildRelease, currentBuild } from '../release/build.ts';
import { unwrap } from '../release/frames.ts';
import { releases } from '../release/releases.ts';
import { Side } from './side.ts';

// A released primary runs random calls and timers on tables with constraints, and its state machine and this one apply
// its log under the release's protocol version. DIFFERENTIAL_HISTORIES sets how many histories are drawn.

const histories = Math.ceil(Number(process.env['DIFFERENTIAL_HISTORIES'] ?? 400) / 16);
const opsPerHistory = 200;
const tenantId = 1;
const many = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

function someCall(draw: Draw, version: number): object {
  const id = () => 1 + draw.below(5);
  const timing = () => draw.oneOf([{ afterMs: draw.below(500) }, { everyMs: 300 }, { cron: '* * * * * *' }]);
  const [name, input] = draw.weighted<[string, object]>([
    [3, () => ['open', { id: id(), email: `${draw.oneOf(['a', 'A'])}${draw.below(30)}` }]],
    [8, () => ['transfer', { from: id(), to: id(), amount: draw.oneOf(['0.01', '7.5', '90']) }]],
    [2, () => ['later', { timer: `timer ${id()}`, timing: timing() }]],
    [version >= 4 ? 2 : 0, () => ['notify', { timer: `timer ${id()}` }]],
    [1, () => [draw.oneOf(['fail', 'missing', 'transfer']), {}]],
  ]);
  const key = draw.chance(0.1) && { idempotencyId: `${draw.below(6)}` };
  return { type: 'Invoke', name, input: JSON.stringify(input), ...key };
}

function someCommand(draw: Draw, version: number): object {
  const id = 1 + draw.below(5);
  const alterations = [
    { addChecks: { small: { amount: { lt: 50 } } } },
    { dropChecks: ['small'] },
    { change: { amount: { nullable: draw.chance(0.5) } } },
  ];
  const call = { name: draw.oneOf(['missing', 'fail']), input: '{}' };
  return draw.weighted<object>([
    [40, () => someCall(draw, version)],
    [2, () => ({ type: 'Delete', table: 'accounts', key: { id } })],
    [2, () => ({ type: 'DeleteWhere', table: 'owners', where: { email: { prefix: `a${id}` } } })],
    [2, () => ({ type: 'Upsert', table: 'accounts', row: { id, balance: 100 }, merge: true, ttlMs: 2000 })],
    [1, () => ({ type: 'InsertMany', table: 'entries', rows: many(1200, () => ({ accountId: id, amount: '1.5' })) })],
    [2, () => ({ type: 'AlterTable', table: 'entries', ...draw.oneOf(alterations) })],
    [2, () => ({ type: 'Schedule', timer: `timer ${id}`, afterMs: draw.below(500), call })],
    [1, () => ({ type: 'Cancel', timer: `timer ${id}` })],
    [1, () => ({ type: 'SetQuota', quotaCommandsPerSecond: draw.oneOf([null, null, 10]) })],
  ]);
}

interface Proposed {
  readonly client: string;
  readonly body: Uint8Array;
  readonly checksum: string;
}

/** The released primary, which gives the request to log next. */
function primaryOf(release: Build, module: string, side: Side, draw: Draw, version: number) {
  const { FunctionRunner, withFunctions } = release.load('functions/runtime/index');
  const { chainCommand, encodeCommand, joinCommands } = release.load('wire/index');
  const sandbox = { nowMs: () => 0, run: (work: () => void) => (work(), 'done' as const) };
  const runner = new FunctionRunner({ sandbox, hasher: sha256Hasher });
  runner.load(createRequire(import.meta.url)(module).default);
  const machine = withFunctions(side.machine, runner);
  const encode = (command: object, i: number): Uint8Array => {
    const item = encodeCommand({ tenantId, ...command } as Command);
    return i > 0 && draw.chance(0.5) ? chainCommand(item) : item;
  };
  return (op: number, timestamp: number): Proposed => {
    const due = machine.due?.(side.state);
    const own = due != null && due.atUs <= timestamp && draw.chance(0.4) ? due.body : undefined;
    const work = draw.chance(0.2) ? machine.unfinished?.(side.state) : undefined;
    if (work) return { client: systemClient, body: work, checksum: sha256Hasher(work) };
    const setUp = [{ type: 'CreateTenant', name: 'bank' }, ...bankTables(tenantId)];
    const commands = op === 1 ? setUp : many(1 + draw.below(5), () => someCommand(draw, version));
    const body = own ?? new Uint8Array(joinCommands(commands.map(encode)));
    const request = { client: own ? systemClient : 'c'.repeat(32), body, checksum: sha256Hasher(body) };
    if (own === undefined) unwrap(machine.admit(body, request.checksum));
    const [logged = body] = machine.expand(side.state, { op, timestamp, version, requests: [request] });
    return { ...request, body: logged };
  };
}

function compare(release: Build, module: string, version: number, seed: number, seen: Set<string>): void {
  const draw = new Draw(seed);
  const [ours, theirs] = [new Side(currentBuild), new Side(release)];
  const propose = primaryOf(release, module, theirs, draw, version);
  const { decodeOutcomes } = currentBuild.load('wire/index');
  const pipeline: Proposed[] = [];
  let timestamp = Date.UTC(2030, 0, 1) * 1000;
  for (let op = 1; op <= opsPerHistory; op++) {
    const where = `seed ${seed}, op ${op}`;
    timestamp += draw.oneOf([1, 1000, 20_000, 400_000]);
    // The second of two requests has not seen the first, so its reads may conflict.
    if (pipeline.length === 0) pipeline.push(...many(op > 1 && draw.chance(0.3) ? 2 : 1, () => propose(op, timestamp)));
    const request = { op, timestamp, session: 1, version, ...pipeline.shift() } as AppliedRequest;
    const { reply, compared } = ours.apply(request);
    expect(compared, where).toEqual(theirs.apply(request).compared);
    for (const outcome of unwrap(decodeOutcomes(reply))) seen.add(outcome.ok ? 'ok' : outcome.error.code);
    if (op < opsPerHistory && !draw.chance(0.03)) continue;
    const checkpoint = theirs.checkpoint();
    expect(sha256Hasher(ours.checkpoint()), where).toBe(sha256Hasher(checkpoint));
    if (version >= 4) expect(ours.root(), where).toBe(theirs.root());
    ours.load(checkpoint);
  }
}

test.each(releases.filter(({ protocol }) => protocol >= 3))(
  'calls, their timers and constraints give the replies, hashes and checkpoints of release $name',
  (release) => {
    const build = buildRelease(release);
    const entry = pathToFileURL(join(build.root, 'packages/functions/dist/index.js')).href;
    const module = writeBank(join(directoryForTest(), 'bank.mjs'), release.protocol, entry);
    const seen = new Set<string>();
    for (let seed = 1; seed <= histories; seed++) compare(build, module, release.protocol, seed, seen);
    const ofCalls = ['ok', 'Conflict', 'FunctionRejected', 'FunctionFailed', 'FunctionNotFound', 'QuotaExceeded'];
    expect([...seen]).toEqual(
      expect.arrayContaining([...ofCalls, 'CheckViolation', 'ReferenceViolation', 'UniqueViolation']),
    );
  },
);
