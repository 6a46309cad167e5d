import { concatBytes } from '@kimberlite/base';
import type { Command } from '@kimberlite/kernel';
import { nodeHasher } from '@kimberlite/node';
import { type AppliedRequest, systemClient } from '@kimberlite/vsr';
import { type Entry, show } from '../golden/golden-text.ts';
import type { Build } from './build.ts';
import { unwrap } from './frames.ts';
import { indexBuild, indexed, indexProgress } from './index-build.ts';
import { rootOf } from './segments.ts';

// Cases whose input is too large to store, needs exact timestamps, or never passes the SDK's validation. They run
// directly on the state machine, and the fixture holds only the last reply and the state hash. Do not change the
// inputs.

const at = { tenantId: 1, table: 't' };
const many = (length: number, make: (i: number) => object): object[] => Array.from({ length }, (_, i) => make(i));
const tenant = (tenantId: number) => ({ type: 'CreateTenant', tenantId, name: 'tenant' });
const columns = { id: 'int', n: 'int' };
const table = (name: string) => ({ type: 'CreateTable', tenantId: 1, table: name, columns, primaryKey: ['id'] });
const insert = (id: number) => ({ type: 'Insert', ...at, row: { id, n: id } });
const quota = (limits: object) => ({ type: 'SetQuota', tenantId: 1, ...limits });

const cases: Readonly<Record<string, readonly object[]>> = {
  'too many tenants': many(10_000, (i) => tenant(i + 2)),
  'too many tables': many(1024, (i) => table(`t${i}`)),
  'expensive query': [...many(50_001, insert), { type: 'Query', query: { ...at, where: { n: -1 } } }],
  'background index build': [...many(3000, insert), { type: 'CreateIndex', ...at, index: 'i', columns: ['n'] }],
  'byte quota': [quota({ quotaBytes: 1 }), insert(1)],
  'row quota': [quota({ quotaRows: 1 }), ...many(2, insert)],
  'table quota': [quota({ quotaTables: 1 }), table('other')],
  'rate quota': [quota({ quotaCommandsPerSecond: 1 }), ...many(3, insert)],
  'invalid tenant id': [tenant(-1)],
  'invalid name': [table('')],
};

/** A step that lets time pass, after which the primary's TimerFired runs what is due. */
const wait = (waitMs: number) => ({ waitMs });
const waits = (count: number, waitMs: number) => many(count, () => wait(waitMs));
const other = [tenant(2), { ...table('t'), tenantId: 2 }];
const expiring = (id: number, tenantId = 1) => ({ ...insert(id), tenantId, ttlMs: 1000 + (id % 7) });
const timer = (id: number, part: object, rest: object = {}) => ({
  type: 'Schedule',
  tenantId: 1,
  timer: `t${id}`,
  afterMs: 1000,
  commands: [part],
  ...rest,
});
const part = (id: number) => ({ type: 'Insert', table: 't', row: { id, n: id } });
const rows = (length: number, from = 0) => ({
  type: 'InsertMany',
  ...at,
  rows: many(length, (i) => ({ id: from + i, n: 0 })),
});
const updateAll = { type: 'UpdateWhere', ...at, where: {}, add: { n: 1 } };
const retention = (limits: object) => ({ type: 'SetRetention', tenantId: 1, ...limits });
const message = (i: number) => ({ type: 'Publish', tenantId: 1, topic: `topic ${i % 3}`, message: 'x'.repeat(i) });
const past = (position: number) => ({ type: 'Query', query: { ...at, at: position, limit: 1 } });

const casesFromVersion2: typeof cases = {
  'expiries of two tenants': [...other, ...many(3000, expiring), expiring(6, 2), ...waits(3, 1100), insert(-1)],
  'timers of two tenants': [
    ...other,
    ...many(1500, (i) => timer(i, part(i))),
    timer(0, part(0), { tenantId: 2 }),
    expiring(6, 2),
    ...waits(3, 1100),
    insert(-1),
  ],
  'failing timers': [insert(0), ...many(1500, (i) => timer(i, part(0))), ...waits(3, 1100), insert(-1)],
  'timers under a rate quota': [
    ...many(200, (i) => timer(i, part(i % 150))),
    quota({ quotaCommandsPerSecond: 20 }),
    ...waits(40, 300),
    insert(-1),
  ],
  'repeating timers': [insert(0), timer(0, updateAll, { everyMs: 100 }), ...waits(5, 450), insert(-1)],
  'timers that write many rows': [rows(4000), ...many(8, (i) => timer(i, updateAll)), ...waits(4, 1100), insert(-1)],
  'bulk writes in one request': [
    rows(6000),
    rows(6000, 6000),
    updateAll,
    updateAll,
    { type: 'DeleteWhere', ...at, where: {} },
    updateAll,
  ],
  'bulk writes under a rate quota': [
    rows(100),
    quota({ quotaCommandsPerSecond: 30 }),
    updateAll,
    updateAll,
    wait(1500),
    updateAll,
  ],
  'history trimmed by size': [
    retention({ retainBytes: 100_000 }),
    rows(500),
    ...many(300, message),
    updateAll,
    updateAll,
    past(5),
  ],
  'history trimmed by age': [retention({ retainSeconds: 1 }), rows(50), message(1), wait(3000), updateAll, past(4)],
  'history trimmed by default': [
    { type: 'AlterTable', ...at, add: { text: 'text?' } },
    rows(100),
    ...many(30, (i) => ({ ...updateAll, set: { text: `${i}`.repeat(4000) } })),
    past(5),
  ],
  'idempotency window': [
    quota({ idempotencyWindow: 10 }),
    ...many(40, (i) => ({ ...insert(i), idempotencyId: `${i}` })),
    { ...insert(0), idempotencyId: '0' },
  ],
  'message too large': [message(300_000)],
};

const child = (name: string, parent: string, onDelete: string) => ({
  ...table(name),
  columns: { id: 'int', n: 'int?', note: { type: 'text', default: 'kept' } },
  references: { parent: { columns: ['n'], table: parent, onDelete } },
});
const rowsIn = (name: string, length: number, from = 0) => ({ ...rows(length, from), table: name });
const alter = (members: object) => ({ type: 'AlterTable', ...at, ...members });
const deleteFirst = { type: 'Delete', ...at, key: { id: 0 } };
const callTimer = (id: number, rest: object = {}) => ({
  type: 'Schedule',
  tenantId: 1,
  timer: `t${id}`,
  afterMs: 1000,
  call: { name: 'f', input: '' },
  ...rest,
});
/** The run of a timer that was scheduled in the first request. */
const timerRun = (id: number, transaction: object) => ({
  timer: `t${id}`,
  scheduledAt: 1000,
  dueAt: 1_001_000,
  nextAt: null,
  transaction: { type: 'Transaction', tenantId: 1, result: '', ...transaction },
});
const failing = (failure: string) => ({ failure });

const casesFromVersion3: typeof cases = {
  'cascade over several levels': [
    insert(0),
    ...[child('a', 't', 'cascade'), child('b', 'a', 'cascade'), child('c', 'b', 'setNull')],
    ...['a', 'b', 'c'].map((name) => rowsIn(name, 500)),
    deleteFirst,
  ],
  'cascade too large': [
    insert(0),
    child('a', 't', 'cascade'),
    rowsIn('a', 6000),
    wait(1),
    rowsIn('a', 6000, 6000),
    deleteFirst,
  ],
  'expiry of a parent': [expiring(0), child('a', 't', 'restrict'), rowsIn('a', 1), ...waits(3, 40_000), deleteFirst],
  'background change of a type': [rows(3000), alter({ change: { n: { type: 'decimal' } } }), insert(-1)],
  'background reference': [
    rows(3000),
    alter({ addReferences: { parent: { columns: ['n'], table: 't' } } }),
    { ...insert(-1), row: { id: -1, n: -2 } },
  ],
  'background check that fails': [rows(3000), insert(5000), alter({ addChecks: { small: { n: { lt: 1 } } } })],
  'runs of timers': [
    ...many(4, (i) => callTimer(i)),
    callTimer(4, { everyMs: 100 }),
    callTimer(5),
    {
      ...wait(1500),
      runs: [
        timerRun(0, { commands: [part(0)] }),
        ...['FunctionNotFound', 'FunctionFailed', 'FunctionRejected', 'FunctionNotFound', 'Conflict'].map(
          (failure, i) => timerRun(i + 1, failing(failure)),
        ),
      ],
    },
    { type: 'Query', query: { tenantId: 1, table: '$timers', select: ['state', 'runs', 'missed', 'lastError'] } },
  ],
};

const documents = (length: number, from = 0) => ({
  type: 'InsertMany',
  ...at,
  rows: many(length, (i) => ({
    id: from + i,
    n: i % 10,
    text: `Word${i % 97} word${i % 13} STRASSE ${'ſµ'.repeat(i % 5)} the`,
  })),
});
const withText = alter({ add: { text: 'text?' } });
const textIndex = { type: 'CreateIndex', ...at, index: 'words', search: ['text'] };
const search = (text: string) => ({ type: 'Query', query: { ...at, search: { index: 'words', text }, limit: 5 } });
const action = (id: number, rest: object = {}) => ({
  type: 'StartAction',
  tenantId: 1,
  name: 'f',
  input: '',
  runId: `r${id}`,
  ...rest,
});
/** The version of an action's row is the position of its last change. */
const advance = (...steps: readonly (readonly [id: number, version: number, event: object])[]) => ({
  issued: {
    type: 'AdvanceActions',
    tenantId: 1,
    steps: steps.map(([id, version, event]) => ({ runId: `r${id}`, version, event })),
  },
});
const lease = { type: 'lease', holder: 'a'.repeat(32) };
const freeze = (frozen: boolean) => ({ type: 'FreezeTenant', tenantId: 1, frozen });
const moveStep = (step: string, rest: object = {}) => ({
  type: 'MoveTenant',
  tenantId: 1,
  move: '1'.repeat(32),
  step,
  ...rest,
});
const peer = { cluster: 'b'.repeat(32), endpoints: ['ws://127.0.0.1:1'] };

const casesFromVersion4: typeof cases = {
  'background text index': [withText, documents(3000), textIndex],
  'search after changes': [
    withText,
    textIndex,
    documents(2000),
    { ...updateAll, where: { n: 3 }, set: { text: 'word5 straße' } },
    search('word5 the'),
  ],
  'text index over a quota': [withText, textIndex, quota({ quotaBytes: 20_000 }), documents(100)],
  'assignments to many rows': [
    rows(3000),
    { type: 'UpdateWhere', ...at, where: {}, assign: { n: { quotient: ['id', 7] } } },
  ],
  'attempts of actions': [
    ...many(4, (i) => action(i, { attempts: 2 })),
    advance([0, 3, lease], [1, 4, lease], [2, 5, lease], [3, 6, lease]),
    advance(
      [0, 7, { type: 'ok' }],
      [1, 7, { type: 'failed', message: 'once' }],
      [2, 7, { type: 'failed', message: 'for good', isFinal: true }],
    ),
    wait(20_000),
    {
      type: 'Query',
      query: { tenantId: 1, table: '$actions', select: ['runId', 'state', 'attempt', 'failures', 'dueAt'] },
    },
  ],
  'due work of a frozen tenant': [expiring(0), timer(1, part(1)), freeze(true), ...waits(2, 1100), insert(2)],
  'due work after a freeze': [
    expiring(0),
    timer(1, part(1)),
    freeze(true),
    wait(1100),
    freeze(false),
    ...waits(2, 1100),
    insert(1),
  ],
  'journal of a leaving tenant': [
    rows(2000),
    { type: 'RevokeTokens', subject: 'ada' },
    moveStep('begin', peer),
    updateAll,
    alter({ add: { text: 'text?' } }),
    moveStep('fence', { forMs: 500 }),
    { type: 'Query', query: { tenantId: 0, table: '$moves' } },
  ],
  'release with another digest': [moveStep('begin', peer), moveStep('release', { copy: 1, digest: '0'.repeat(32) })],
  'write to an arriving tenant': [moveStep('receive', { ...peer, tenantId: 2 }), { ...insert(0), tenantId: 2 }],
  'deletes from many leaves': [withText, documents(6000), { type: 'DeleteWhere', ...at, where: { n: { lt: 4 } } }],
};

const slices = (count: number) => many(count, () => ({ issued: { type: 'ContinueWork' } }));
const signOut = (members: object) => ({ type: 'SignOut', tenantId: 1, ...members });
const chunk = (digit: string): string => digit.repeat(32);
const storeRelease = (ifHead: number, put: readonly string[], remove: readonly string[] = []) => ({
  type: 'StoreRelease',
  ifHead,
  put: put.map((name) => ({ name, data: Uint8Array.of(ifHead) })),
  remove,
});
const retried = { type: 'Transaction', tenantId: 1, commands: [part(0)], idempotencyId: 'key', retryRejected: true };

const casesFromVersion5: typeof cases = {
  'writes while sorted runs merge': [
    ...indexBuild.flatMap((command) => [command, wait(1)]),
    ...slices(18),
    { type: 'DeleteWhere', ...indexed, where: { id: { gte: 9000, lt: 9100 } } },
    { type: 'UpdateWhere', ...indexed, where: { id: { gte: 15_900 } }, add: { rank: 100_000 } },
    { type: 'Query', query: indexProgress },
  ],
  'builds of two tenants': [
    ...other,
    ...[1, 2].flatMap((tenantId) => [
      { ...rows(5000), tenantId },
      wait(1),
      { type: 'CreateIndex', ...at, tenantId, index: 'i', columns: ['n'] },
    ]),
    ...slices(3),
    { type: 'Query', query: indexProgress },
  ],
  'sign-outs that expire': [
    signOut({ subject: 'ada' }),
    signOut({ sessions: ['a', 'b'], ttlMs: 1000 }),
    signOut({ sessions: ['b'] }),
    ...waits(2, 8 * 86_400_000),
    insert(0),
  ],
  'sign-out over a quota': [quota({ quotaBytes: 1 }), signOut({ subject: 'ada' })],
  'overtaken deploy': [
    storeRelease(0, ['head', chunk('a'), chunk('b')]),
    storeRelease(3, ['head'], [chunk('a')]),
    storeRelease(3, [chunk('c')]),
  ],
  'retry of a rejection': [insert(0), retried, deleteFirst, retried, retried],
  'backoff with jitter': [
    action(0),
    advance([0, 3, lease]),
    advance([0, 4, { type: 'failed', message: 'once', jitterPermille: 250 }]),
    { type: 'Query', query: { tenantId: 1, table: '$actions', select: ['state', 'dueAt'] } },
  ],
};

/** A request with keyed writes, which a caller with a token sends. */
const keysOf = (subject: string, count: number, from = 0) => ({
  subject,
  commands: many(count, (i) => ({ ...insert(from + i), type: 'Upsert', idempotencyId: `${subject} ${from + i}` })),
});
const timers = { type: 'Query', query: { tenantId: 1, table: '$timers' } };
const hold = (held: boolean) => ({ type: 'HoldWork', tenantId: 1, held });
const onTimer = (type: string, id: number, rest: object = {}) => ({ type, tenantId: 1, timer: `t${id}`, ...rest });
const carry = (members: object) => ({
  type: 'CarryOver',
  tenantId: 1,
  lastIds: [],
  signOuts: [],
  revocations: [],
  ...members,
});

const casesFromVersion6: typeof cases = {
  'key shares under floods': [
    quota({ idempotencyWindow: 40 }),
    keysOf('ada', 3),
    keysOf('eve', 100),
    keysOf('bob', 30),
    keysOf('eve', 100, 100),
    keysOf('ada', 3),
    keysOf('bob', 30),
    insert(-1),
  ],
  'key shares of many callers': [
    quota({ idempotencyWindow: 32 }),
    ...many(40, (i) => keysOf(`caller ${i}`, 1)),
    keysOf('eve', 20),
    keysOf('eve', 20),
    insert(-1),
  ],
  'failed timers that are retried and skipped': [
    ...many(3, insert),
    ...many(3, (i) => timer(i, part(i))),
    wait(1100),
    deleteFirst,
    onTimer('RetryTimer', 0),
    onTimer('SkipTimer', 1, { dueAt: 1_001_000 }),
    wait(1100),
    timers,
  ],
  'failures that the edition retries': [
    ...many(2, (i) => callTimer(i)),
    {
      ...wait(1500),
      runs: ['FunctionFailed', 'FunctionRejected'].map((failure, i) => ({
        ...timerRun(i, failing(failure)),
        retriesFailure: true,
      })),
    },
    timers,
  ],
  'held work': [expiring(0), timer(1, part(1)), action(0), hold(true), ...waits(2, 1100), insert(0), insert(1)],
  'work after a hold': [timer(1, part(1)), hold(true), wait(1100), hold(false), wait(1100), insert(1)],
  'postponed due work': [
    ...many(2, (i) => timer(i, part(i), { afterMs: 1 })),
    { issued: { type: 'TimerFired', postponesFirst: true } },
    wait(1),
    timers,
  ],
  'ids that are carried over': [
    carry({ lastIds: [['later', 7]], signOuts: [['subject', 'ada', 1, null]] }),
    carry({ lastIds: [['later', 3]], revocations: [['tokenId', 'lost', 1, 8e15]] }),
    { ...table('later'), columns: { ...columns, id: { type: 'int', generated: 'id' } } },
    { type: 'Insert', tenantId: 1, table: 'later', row: { n: 1 }, returning: true },
  ],
  'background purge': [withText, documents(3000), alter({ drop: ['text'] }), alter({ purge: true })],
  'sign-out that frees its space': [
    rows(100),
    quota({ quotaBytes: 1 }),
    {
      type: 'Transaction',
      tenantId: 1,
      commands: [
        { type: 'DeleteWhere', table: 't', where: {} },
        { type: 'SignOut', subject: 'ada' },
      ],
    },
  ],
};

const commandsPerRequest = 512;

function runCase(build: Build, version: number, steps: readonly object[]): Omit<Entry, 'name'> {
  const wire = build.load('wire/index');
  const machine = wire.createKernelStateMachine();
  let state = machine.initial();
  let op = 0;
  let timestamp = 0;
  const stored: Uint8Array[] = [];
  const apply = (commands: readonly object[] | Uint8Array, client = 'c'.repeat(32), subject?: string) => {
    const body = commands instanceof Uint8Array ? commands : wire.encodeCommands(commands as Command[]);
    op += 1;
    timestamp += 1000;
    const request = { op, timestamp, client, session: 1, checksum: nodeHasher(body), body, version };
    const caller = { role: 'write', tenantId: 1, tables: null, issuer: null, subject };
    const sender = subject && { sender: machine.describeSender?.({ ...request, caller } as never, version) };
    const applied = machine.apply(state, { ...request, ...sender } as AppliedRequest);
    state = applied.state;
    stored.push(applied.storedReply ?? applied.reply);
    return applied;
  };
  const batch: object[] = [];
  const flush = (): void => {
    while (batch.length > 0) apply(batch.splice(0, commandsPerRequest));
  };
  for (const step of [tenant(1), table('t'), ...steps.slice(0, -1)]) {
    if ('waitMs' in step) {
      flush();
      timestamp += Number(step.waitMs) * 1000;
      apply([{ type: 'TimerFired', ...('runs' in step && { runs: step.runs }) }], systemClient);
    } else if ('issued' in step) {
      flush();
      apply([step.issued as object], systemClient);
    } else if ('subject' in step && 'commands' in step) {
      flush();
      apply(step.commands as object[], undefined, String(step.subject));
    } else batch.push(step);
  }
  flush();
  const { reply, storedReply = reply } = apply(steps.slice(-1));
  const isUnfinished = version >= 3 && Boolean(machine.unfinished?.(state));
  const unfinished = isUnfinished ? nodeHasher(concatBytes([...machine.encode(state)])) : undefined;
  for (let work = machine.unfinished?.(state); work; work = machine.unfinished?.(state)) apply(work, systemClient);
  const stateHash = machine.stateHash(state);
  if (version === 1) return { says: show({ op, stateHash, reply: wire.decodeOutcomes(reply) }), bytes: reply };
  // From version 2 the wording of a rejection may change, because it is not stored.
  const [outcome] = unwrap(wire.decodeOutcomes(reply));
  const [replies, checkpoint] = [stored, [...machine.encode(state)]].map((parts) => nodeHasher(concatBytes(parts)));
  const last = outcome?.ok === false ? { code: outcome.error.code } : { result: outcome?.result };
  const root = version >= 4 ? rootOf(machine, state) : undefined;
  return {
    says: show({ op, position: state.position, stateHash, replies, checkpoint, root, unfinished, last }),
    bytes: storedReply,
  };
}

export const runGeneratedCases = (build: Build, version: number): Entry[] =>
  [cases, casesFromVersion2, casesFromVersion3, casesFromVersion4, casesFromVersion5, casesFromVersion6]
    .slice(0, version)
    .flatMap((added) => Object.entries(added))
    .map(([name, steps]) => ({ name, ...runCase(build, version, steps) }));
