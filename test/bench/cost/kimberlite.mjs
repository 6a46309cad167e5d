// Drives the state machine of a built checkout as a replica does.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { onThread } from './on-thread.mjs';

const tenantId = 1;
const rowsPerInsert = 500;
const modules = {
  base: 'base/dist/index.js',
  wire: 'wire/dist/index.js',
  calls: 'wire/dist/client/index.js',
  sdk: 'client/dist/internal.js',
  api: 'functions/dist/index.js',
  runtime: 'functions/dist/runtime/index.js',
};

/** Its clock stands still, so that no time limit ends an op early. */
const noSandbox = {
  nowMs: () => 0,
  run(work) {
    work();
    return 'done';
  },
};

async function importBuild(checkout) {
  const load = (path) => import(pathToFileURL(join(checkout, 'packages', path)).href);
  (await load('node/dist/platform/v8-options.js')).tuneV8();
  const build = {};
  for (const [name, path] of Object.entries(modules)) build[name] = await load(path);
  // Releases up to 0.6.0 have the checksums in the node.
  const hasNodeBase = existsSync(join(checkout, 'packages/node-base/package.json'));
  build.platform = await load(hasNodeBase ? 'node-base/dist/checksums.js' : 'node/dist/platform/checksums.js');
  build.platform.decodeNatively();
  return build;
}

class Replica {
  /** The elapsed time in `apply`. */
  storeMs = 0;
  head = 0;

  constructor({ base, wire, api, runtime, platform }, { functions }) {
    const runner = new runtime.FunctionRunner({ sandbox: noSandbox, hasher: platform.nodeHasher, observe() {} });
    const defined = Object.entries(functions)
      .filter(([, { command }]) => command === undefined)
      .map(([name, { kind, input, handler }]) => [name, api[kind](api.z.object(input(api.z)), handler)]);
    if (defined.length > 0) runner.load(api.defineFunctions(Object.fromEntries(defined)));
    this.machine = runtime.withFunctions(
      wire.createKernelStateMachine({ decodeText: platform.nodeDecodeText }),
      runner,
    );
    this.state = this.machine.initial();
    this.version = base.protocolVersion;
  }

  /** Returns the op that the primary logs for a request. */
  prepare({ body, checksum }, inFlight) {
    const { machine, state, version } = this;
    const op = ++this.head;
    const timestamp = 1.8e15 + op * 1000;
    const admitted = machine.admit(body, checksum);
    assert.ok(admitted.ok, admitted.error?.message);
    const load = machine.weigh(state, { body, checksum });
    const request = { client: 'c', session: 1, number: op, floor: op, checksum, body, load };
    const [logged] = load.needsExpansion
      ? machine.expand(state, { op, timestamp, version, requests: [request], inFlight })
      : [body];
    // A replica reads the body back from its prepare, so it never sees the same array again.
    return { op, timestamp, version, requests: [{ ...request, body: new Uint8Array(logged) }] };
  }

  apply({ op, timestamp, version, requests: [{ client, session, checksum, body }] }) {
    const beganMs = performance.now();
    const applied = this.machine.apply(this.state, { op, timestamp, client, session, checksum, body, version });
    this.state = applied.state;
    this.storeMs += performance.now() - beganMs;
    return applied.reply;
  }

  /** Makes an op of each request, and applies them all. */
  commit(requests, inFlightMax) {
    const beganMs = performance.now();
    const [ops, replies] = [[], []];
    this.storeMs = 0;
    for (const request of requests) {
      ops.push(this.prepare(request, ops.slice(replies.length)));
      if (ops.length - replies.length > inFlightMax) replies.push(this.apply(ops[replies.length]));
    }
    for (const op of ops.slice(replies.length)) replies.push(this.apply(op));
    return { ops, replies, storeShare: this.storeMs / (performance.now() - beganMs) };
  }

  query(body) {
    const { machine, state, version } = this;
    return machine.query(state, body, { state, version, examined() {} });
  }

  hash() {
    return this.machine.stateHash(this.state);
  }
}

/** Returns a function that stores and adopts the replica's state. The segments stay in memory, and so do all pages. */
function checkpointer(replica, hasher) {
  const segments = new Map();
  const states = replica.machine.segmented({
    source: { read: (name) => segments.get(name) },
    hasher,
    cacheBytes: 2 ** 40,
  });
  return () => {
    const steps = states.store(replica.state, true);
    replica.state = replica.machine.branch(replica.state);
    let step = steps.next();
    for (; !step.done; step = steps.next())
      if (step.value !== null) segments.set(step.value.name, Buffer.from(step.value.bytes));
    Array.from(step.value.adopt(() => replica.state));
  };
}

function defineSchema(api, tables) {
  const define = ([name, { columns, primaryKey, references }]) => [
    name,
    api.defineTable(name, { columns, primaryKey, references }),
  ];
  return api.defineSchema(Object.fromEntries(Object.entries(tables).map(define)));
}

function withMicroseconds(row) {
  for (const column in row) if (row[column] instanceof Date) row[column] = 1000 * row[column].getTime();
  return row;
}

function* fillCommands(tables) {
  yield { type: 'CreateTenant', name: 'cost' };
  for (const [table, { columns, primaryKey, references, indexes = {}, count = 0, rowAt }] of Object.entries(tables)) {
    yield { type: 'CreateTable', table, columns, primaryKey, references };
    for (const [index, indexed] of Object.entries(indexes))
      yield { type: 'CreateIndex', table, index, columns: indexed };
    for (let from = 0; from < count; from += rowsPerInsert) {
      const rows = Array.from({ length: Math.min(rowsPerInsert, count - from) }, (_, i) =>
        withMicroseconds(rowAt(from + i)),
      );
      yield { type: 'InsertMany', table, rows };
    }
  }
}

/** @type {import('./loads.mjs').System} */
export async function kimberlite(load, options) {
  const build = await importBuild(options.checkout);
  const { base, wire, calls, sdk, platform } = build;
  if (load.schema !== undefined) Object.assign(load.schema, defineSchema(build.api, load.tables));
  const primary = new Replica(build, load);
  const backup = options.backup ? new Replica(build, load) : null;
  const perOp = options.perOp || load.perOp || 16;

  function encodeRequest(commands) {
    const encode = (command) =>
      calls.encodeShapedCommand(command, undefined, true, base.features['all-shapes']) ??
      calls.encodeCommand(calls.validate(command).value);
    const body = new Uint8Array(calls.joinCommands(commands.map((command) => encode({ tenantId, ...command }))));
    return { body, checksum: platform.nodeHasher(body) };
  }

  function write(commands) {
    const requests = [];
    for (let i = 0; i < commands.length; i += perOp) requests.push(encodeRequest(commands.slice(i, i + perOp)));
    const { result, us } = onThread(() => primary.commit(requests, options.overlap ? 1 : 0));
    const outcomes = result.replies.flatMap((reply) => wire.decodeOutcomes(reply).value);
    for (const { ok, error } of outcomes) assert.ok(ok, error?.message);
    const answerAt = (i) => sdk.decodeValue(outcomes[i].result?.row?.json ?? 'null');
    const turn = { answerAt, us, runUs: us * (1 - result.storeShare), storeUs: us * result.storeShare };
    if (backup === null) return turn;
    const backupUs = onThread(() => result.ops.map((op) => backup.apply(op))).us;
    assert.equal(backup.hash(), primary.hash(), 'the backup has the state of the primary');
    return { ...turn, backupUs };
  }

  function read(queries) {
    const bodies = queries.map(([name, input]) =>
      wire.encodeQueryCall({ tenantId, name, input: sdk.encodeValue(input) }),
    );
    const { result, us } = onThread(() => bodies.map((body) => primary.query(body)));
    function answerAt(i) {
      const { ok, value, error } = wire.decodeQueryAnswer(result[i]).value;
      assert.ok(ok, error?.message);
      return sdk.decodeValue(value.rows[0].json);
    }
    return { answerAt, us };
  }

  for (const command of fillCommands(load.tables)) write([command]);
  if (Object.values(load.functions).every(({ kind }) => kind === 'query')) return read;
  const commandOf = ([name, input]) =>
    load.functions[name].command?.(input) ?? { type: 'Invoke', name, input: sdk.encodeValue(input) };
  const takeTurn = (mutations) => write(mutations.map(commandOf));
  if (options.checkpointTurns === 0) return takeTurn;
  const checkpoint = checkpointer(primary, platform.nodeHasher);
  checkpoint();
  let turns = 0;
  return (mutations) => ({
    ...takeTurn(mutations),
    checkpointUs: ++turns % options.checkpointTurns === 0 ? onThread(checkpoint).us : 0,
  });
}
