import { decodeOutcomes } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { Hosts } from './hosts.ts';

const MiB = 2 ** 20;
const geometry = { segmentBytes: 1_228_800, headerSlots: 256 };
const table = { tenantId: 1, table: 't' };
const text = 'x'.repeat(2_000);
const heap = () => ({ limitBytes: 2 ** 40, usedBytes: () => 0, collect: () => {} });

/**
 * A cluster with a table whose neighbouring rows are of different kinds. It has `rowsMax` rows, or as many as the disks
 * take.
 */
function filled({ diskBytes = 20 * MiB, rowsMax = Infinity, before = [], ...options } = {}) {
  const disk = (simulated) => void (simulated.faults.capacityBytes = diskBytes);
  const hostOptions = { geometry, heap, disk, ...options };
  const hosts = new Hosts(hostOptions);
  const exec = (...commands) => {
    hosts.send(commands);
    for (let ms = 0; ms < 120_000; ms += 20) {
      const [reply] = hosts.replies(20);
      if (reply?.type === 'refused') return reply.refusal;
      if (reply !== undefined) return decodeOutcomes(reply.body).value.at(-1);
    }
    throw new Error(`no reply to ${commands[0].type}`);
  };
  exec(
    ...before,
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'SetRetention', tenantId: 1, retainBytes: 0 },
    { type: 'CreateTable', ...table, columns: { id: 'int', kind: 'int', text: 'text' }, primaryKey: ['id'] },
  );
  let rows = 0;
  const insert = () => {
    const batch = Array.from({ length: 100 }, (_, i) => ({ id: rows + i, kind: (rows + i) % 4, text }));
    const isInserted = exec({ type: 'InsertMany', ...table, rows: batch }).ok === true;
    rows += isInserted ? 100 : 0;
    hosts.run(isInserted ? 250 : 1_000);
    return isInserted;
  };
  for (let refusals = 0; refusals < 4 && rows < rowsMax;) refusals = insert() ? 0 : refusals + 1;
  const packBytes = () =>
    hosts.disks.map((each) =>
      each.fileNames().reduce((sum, file) => sum + (file.endsWith('.pack') ? each.sizeOf(file) : 0), 0),
    );
  const expectGrowth = () => {
    // A tenant's last change stays in its history, whatever the retention.
    exec({ type: 'Delete', ...table, key: { id: 3 } });
    hosts.run(10_000);
    expect(insert()).toBe(true);
    expect(hosts.all.map((host) => host.status().diskRoom)).not.toContain('none');
  };
  return { hosts, hostOptions, exec, rows, packBytes, expectGrowth };
}

function repeatWhileMore(exec, command) {
  const counts = [];
  for (let more = true; more;) {
    const outcome = exec(command);
    expect(outcome).toMatchObject({ ok: true });
    counts.push(outcome.result.count);
    ({ more } = outcome.result);
  }
  return counts;
}

const sum = (counts) => counts.reduce((all, count) => all + count, 0);

test.each([1, 3])(
  'on the full disks of %i nodes, scattered updates and deletes proceed in parts, and make space',
  (count) => {
    const { exec, rows, expectGrowth } = filled({ count });
    const updated = repeatWhileMore(exec, { type: 'UpdateWhere', ...table, where: { kind: 0 }, set: { kind: 1 } });
    const deleted = repeatWhileMore(exec, { type: 'DeleteWhere', ...table, where: { kind: 1 } });
    expect([sum(updated), sum(deleted)]).toEqual([rows / 4, rows / 2]);
    expect(updated.length).toBeGreaterThan(1);
    expectGrowth();
  },
);

test.each([
  ['warns its peers of pauses on full disks', {}, true],
  ['gives no such warning with enough space', { diskBytes: 200 * MiB, rowsMax: 100 }, false],
])('the primary %s', (_, options, warns) => {
  const { hosts, exec } = filled(options);
  hosts.flushed.length = 0;
  expect(exec({ type: 'DeleteWhere', ...table, where: { kind: 0 } })).toMatchObject({ ok: true });
  expect(hosts.flushed.some((each) => each.endsWith('pause'))).toBe(warns);
});

test('deletes wait for a slow disk that keeps freeing space', () => {
  const { hosts, exec, rows } = filled({ count: 1, diskBytes: 40 * MiB });
  hosts.msPerDiskCall = 150;
  expect(sum(repeatWhileMore(exec, { type: 'DeleteWhere', ...table, where: { kind: 1 } }))).toBe(rows / 4);
});

test('a transaction that the disks cannot store is refused without effect, and smaller ones continue', () => {
  const { hosts, exec, rows } = filled();
  const remove = (limit) => ({
    type: 'Transaction',
    tenantId: 1,
    commands: [{ type: 'DeleteWhere', table: 't', where: { kind: 0 }, limit }],
  });
  expect(exec(remove(10_000), { type: 'Delete', ...table, key: { id: 1 } })).toMatchObject({
    reason: 'disk-full',
    message: expect.stringContaining('change fewer rows at once'),
    heap: { commands: [0] },
  });
  exec({ type: 'Update', ...table, key: { id: 1 }, set: { kind: 2 } });
  const retriedAtMs = hosts.nowMs;
  expect(exec(remove(10_000))).toMatchObject({ reason: 'disk-full' });
  expect(hosts.nowMs - retriedAtMs).toBeLessThan(100);
  expect(exec({ type: 'Query', ...table, aggregates: { n: 'count' } }).result.rows).toEqual([{ n: rows }]);
  expect(exec(remove(100)).result.results).toEqual([{ count: 100, more: true }]);
});

test('a refused transaction waits for space again once other deletes have made the state smaller', () => {
  const { exec, rows } = filled({ count: 1 });
  const commands = [{ type: 'DeleteWhere', table: 't', where: { kind: 0 }, limit: 10_000 }];
  const remove = { type: 'Transaction', tenantId: 1, commands };
  expect(exec(remove)).toMatchObject({ reason: 'disk-full' });
  const removeOthers = { type: 'DeleteWhere', ...table, where: { kind: { gt: 0 } }, limit: 150 };
  for (let i = 0; i < 4; i++) expect(exec(removeOthers).result.count).toBe(150);
  expect(exec(remove)).toMatchObject({ result: { results: [{ count: rows / 4, more: false }] } });
});

test('under protocol version 4, a write to too many rows is refused instead of shortened', () => {
  const { exec, rows, expectGrowth } = filled({ versionMax: 4 });
  const remove = { type: 'DeleteWhere', ...table, where: { kind: { lt: 2 } } };
  expect(exec(remove)).toMatchObject({ reason: 'disk-full' });
  expect(sum(repeatWhileMore(exec, { ...remove, limit: 200 }))).toBe(rows / 2);
  expectGrowth();
});

test('scattered rows expire on full disks', () => {
  const { hosts, exec, rows } = filled();
  const expiresAt = 1.7e15 + (hosts.nowMs + 30_000) * 1000;
  for (let id = 0; id < rows; id += 100) {
    const expire = (_, i) => ({ type: 'Update', ...table, key: { id: id + 4 * i }, set: { kind: 5 }, expiresAt });
    expect(exec(...Array.from({ length: 25 }, expire))).toMatchObject({ ok: true });
  }
  hosts.run(50_000);
  expect(exec({ type: 'Query', ...table, aggregates: { n: 'count' } }).result.rows).toEqual([{ n: (rows * 3) / 4 }]);
});

test('a drop succeeds after another program has taken the space for checkpoints', () => {
  const { hosts, exec, expectGrowth } = filled();
  for (const disk of hosts.disks) disk.faults.capacityBytes = disk.usedBytes() + 400_000;
  hosts.run(1_000);
  expect(exec({ type: 'DropTable', ...table })).toMatchObject({ ok: true });
  hosts.run(10_000);
  exec({ type: 'CreateTable', ...table, columns: { id: 'int', kind: 'int', text: 'text' }, primaryKey: ['id'] });
  expectGrowth();
});

test('one disk that another program has filled does not stop deletes on the others', () => {
  const { hosts, exec, rows } = filled();
  const disk = hosts.disks[hosts.backups[0]];
  disk.faults.capacityBytes = disk.usedBytes();
  expect(sum(repeatWhileMore(exec, { type: 'DeleteWhere', ...table, where: { kind: 0 } }))).toBe(rows / 4);
});

test("another tenant's small writes do not keep a large one waiting", () => {
  const other = { tenantId: 2, table: 'counters' };
  const before = [
    { type: 'CreateTenant', tenantId: 2, name: 'two' },
    { type: 'CreateTable', ...other, columns: { id: 'int', n: 'int' }, primaryKey: ['id'] },
    { type: 'Insert', ...other, row: { id: 1, n: 0 } },
  ];
  const { hosts, exec } = filled({ count: 1, before });
  const send = hosts.addClient(2);
  const replies = hosts.replies.bind(hosts);
  hosts.replies = (ms) => {
    if (hosts.nowMs % 200 < ms) send([{ type: 'Increment', ...other, key: { id: 1 }, add: { n: 1 } }]);
    return replies(ms);
  };
  expect(exec({ type: 'DeleteWhere', ...table, where: { kind: 0 } })).toMatchObject({ result: { more: true } });
});

test('a backup whose disk hangs does not keep deletes waiting', () => {
  const { hosts, exec } = filled();
  hosts.hungDisk = hosts.backups[0];
  exec({ type: 'Checkpoint' });
  expect(exec({ type: 'DeleteWhere', ...table, where: { kind: 0 } })).toMatchObject({ ok: true });
});

test('a replica knows its space before it serves', () => {
  const { hosts, hostOptions } = filled({ count: 1, rowsMax: 100 });
  const before = hosts.host().inspect();
  const run = hosts.run.bind(hosts);
  let limitBytes;
  hosts.run = (ms) => {
    for (let i = 0; i < ms; i++) {
      run(1);
      const replica = hosts.all[0].inspect();
      if (replica !== before && replica?.intake.serving) limitBytes ??= replica.space.limitBytes;
    }
  };
  hosts.restart(hostOptions);
  expect(limitBytes).toBeLessThan(20 * MiB);
});

test.each([false, true])(
  'an idle cluster with much free space frees a dropped table (restarted: %s)',
  (isRestarted) => {
    const { hosts, hostOptions, exec, packBytes } = filled({
      diskBytes: 2 ** 40,
      rowsMax: 14_000,
      count: isRestarted ? 1 : 3,
    });
    exec({ type: 'Checkpoint' });
    hosts.run(2_000);
    expect(Math.min(...packBytes())).toBeGreaterThan(25 * MiB);
    exec({ type: 'DropTable', ...table });
    if (isRestarted) hosts.restart(hostOptions);
    hosts.run(20_000);
    expect(Math.max(...packBytes())).toBeLessThan(MiB);
    const ops = () => hosts.all.map((host) => host.status().op);
    const before = ops();
    hosts.run(20_000);
    expect(ops()).toEqual(before);
  },
);
