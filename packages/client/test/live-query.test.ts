import type { Row } from '@kimberlite/kernel';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { QueryResult, ReadOptions, TableQuery } from '../src/calls/call-types.ts';
import { liveQuery } from '../src/live/live-query.ts';
import type { Changes, LiveOptions, LiveSource } from '../src/live/live-types.ts';
import { StableRows } from '../src/live/stable-rows.ts';
import { type ErrorCode, KimberliteError } from '../src/session/failure.ts';
import type { ChangeBatch } from '../src/watch/watch.ts';
import { type InternalWatchOptions, onAltered } from '../src/watch/watch.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const pass = (ms = 0): Promise<unknown> => vi.advanceTimersByTimeAsync(ms);
const error = (code: ErrorCode, retryable = false): KimberliteError =>
  new KimberliteError({ code, message: code, retryable, outcome: 'not-applied' });

interface FakeWatch {
  readonly from: number;
  readonly signal: AbortSignal;
  readonly queue: (ChangeBatch | KimberliteError)[];
  wake: () => void;
}

/** A table whose reads and watch the test controls. */
class FakeTable {
  rows: readonly Row[] = [{ id: 1 }];
  columns = ['id'];
  position = 1;
  readMs = 0;
  schemaReads = 0;
  /** Reports a possible schema change through the latest watch. */
  altered: (() => void) | undefined;
  /** Thrown by the next reads, one each. */
  readonly failures: unknown[] = [];
  readonly reads: ReadOptions['consistency'][] = [];
  readonly watches: FakeWatch[] = [];

  live(query: TableQuery = {}, options?: LiveOptions, name = 't') {
    const describeTable = async ({ table }: { table: string }): Promise<QueryResult> => {
      this.schemaReads++;
      return { rows: table === '$tables' ? [{ columns: this.columns }] : [], position: this.position, timestamp: 0 };
    };
    const source: LiveSource<Row, TableQuery> = {
      database: { query: describeTable, watch: () => expect.unreachable('a table uses its own watch') },
      tenantId: 1,
      name,
      query: (_query, readOptions) => this.read(readOptions),
      watch: (watched) => {
        this.altered = (watched as InternalWatchOptions)[onAltered];
        return this.watch(watched.from, watched.signal);
      },
    };
    return liveQuery(source, query, options);
  }

  get openWatches(): number {
    return this.watches.filter(({ signal }) => !signal.aborted).length;
  }

  write(rows: readonly Row[]): void {
    this.rows = rows;
    this.report(++this.position);
  }

  report(position: number): void {
    const change = { position, timestamp: 0, session: 1, table: 't', change: 'update', before: {}, after: {} } as const;
    this.send({ position, changes: [change] });
  }

  send(event: ChangeBatch | KimberliteError): void {
    const watch = this.watches.at(-1);
    watch?.queue.push(event);
    watch?.wake();
  }

  private async read({ consistency }: ReadOptions): Promise<QueryResult> {
    this.reads.push(consistency);
    if (this.failures.length > 0) throw this.failures.shift();
    const result = { rows: structuredClone(this.rows), position: this.position, timestamp: 0 };
    if (this.readMs > 0) await new Promise((resolve) => setTimeout(resolve, this.readMs));
    return result;
  }

  private watch(from: number, signal: AbortSignal): Changes {
    const watch: FakeWatch = { from, signal, queue: [], wake: () => {} };
    this.watches.push(watch);
    signal.addEventListener('abort', () => watch.wake());
    return {
      async *batches() {
        while (!signal.aborted) {
          const event = watch.queue.shift();
          if (event instanceof KimberliteError) throw event;
          if (event === undefined) await new Promise<void>((resolve) => (watch.wake = resolve));
          else yield event;
        }
        throw error('Aborted');
      },
    };
  }
}

async function subscribed(table = new FakeTable(), options?: LiveOptions) {
  const { subscribe, getSnapshot } = table.live({}, options);
  const listener = vi.fn();
  const unsubscribe = subscribe(listener);
  await pass(100 + table.readMs);
  return { table, subscribe, getSnapshot, listener, unsubscribe };
}

describe('as a store', () => {
  test('holds nothing open before the first subscriber or after the last', async () => {
    const table = new FakeTable();
    const { subscribe, getSnapshot } = table.live();
    expect(getSnapshot()).toEqual({ status: 'loading', rows: [] });
    await pass(100);
    expect(table.reads).toEqual([]);
    const listener = (): void => {};
    const [first, second] = [subscribe(listener), subscribe(listener)];
    await pass(100);
    first();
    first();
    expect([table.reads.length, table.openWatches]).toEqual([1, 1]);
    second();
    await pass();
    expect([table.openWatches, vi.getTimerCount()]).toEqual([0, 0]);
  });

  test('keeps the snapshot until the result changes, and unchanged rows after that', async () => {
    const { table, getSnapshot, listener } = await subscribed();
    const first = getSnapshot();
    table.write([{ id: 1 }]);
    await pass(100);
    expect(table.reads).toEqual(['linearizable', { atLeast: 2 }]);
    expect(getSnapshot()).toBe(first);
    table.write([{ id: 0 }, { id: 1 }]);
    await pass(100);
    expect(getSnapshot()).toEqual({ status: 'ready', rows: [{ id: 0 }, { id: 1 }], more: false, position: 3 });
    expect(getSnapshot().rows[1]).toBe(first.rows[0]);
    expect(listener).toHaveBeenCalledTimes(2);
  });

  test('ignores a read that an earlier subscription started', async () => {
    const table = new FakeTable();
    const { subscribe, getSnapshot } = table.live();
    table.readMs = 500;
    subscribe(() => {})();
    table.readMs = 0;
    table.write([{ id: 2 }]);
    subscribe(() => {});
    await pass(1_000);
    expect(getSnapshot()).toMatchObject({ rows: [{ id: 2 }], position: 2 });
    expect(table.openWatches).toBe(1);
  });

  test('notifies the other listeners if one throws, and reports the error as uncaught', async () => {
    const { table, subscribe } = await subscribed();
    const deferred = vi.spyOn(globalThis, 'queueMicrotask').mockImplementationOnce(() => {});
    const other = vi.fn();
    subscribe(() => expect.unreachable('listener failed'));
    subscribe(other);
    table.write([]);
    await pass(100);
    expect(other).toHaveBeenCalledOnce();
    expect(deferred.mock.calls[0]?.[0]).toThrow('listener failed');
    deferred.mockRestore();
  });
});

describe('as an iterable', () => {
  test('gives a slow loop only the latest result', async () => {
    const table = new FakeTable();
    const results = table.live()[Symbol.asyncIterator]();
    await results.next();
    for (let id = 2; id <= 20; id++) {
      await pass(100);
      table.write([{ id }]);
    }
    await pass(100);
    expect((await results.next()).value).toMatchObject({ rows: [{ id: 20 }] });
  });

  test.each([1, 2])('starts a later loop with a fresh read, here of row %i', async (id) => {
    const table = new FakeTable();
    const live = table.live();
    const first = async () => {
      for await (const { rows } of live) return rows;
      return null;
    };
    await first();
    table.write([{ id }]);
    expect(await first()).toEqual([{ id }]);
    expect(table.reads).toHaveLength(2);
  });

  test('stops when a waiting iterator is closed', async () => {
    const table = new FakeTable();
    const results = table.live()[Symbol.asyncIterator]();
    await results.next();
    const waiting = results.next();
    await pass(100);
    void results.return(undefined);
    await pass();
    expect(table.openWatches).toBe(0);
    expect(await waiting).toEqual({ done: true, value: undefined });
  });
});

describe('load', () => {
  test.each([
    { readMs: 0, readsMax: 21 },
    { readMs: 50, readsMax: 6 },
  ])('1,000 changes in a second cost at most $readsMax reads of $readMs ms', async ({ readMs, readsMax }) => {
    const { table, getSnapshot } = await subscribed(Object.assign(new FakeTable(), { readMs }));
    for (let id = 1; id <= 1_000; id++) {
      table.write([{ id }]);
      await pass(1);
    }
    await pass(1_000);
    expect(getSnapshot().rows).toEqual([{ id: 1_000 }]);
    expect(table.reads.length - 1).toBeLessThanOrEqual(readsMax);
  });

  test('one slow read, as during a failover, does not delay the next', async () => {
    const { table, getSnapshot } = await subscribed();
    table.readMs = 2_000;
    table.write([{ id: 2 }]);
    await pass(2_000);
    table.readMs = 0;
    table.write([{ id: 3 }]);
    await pass(100);
    expect(getSnapshot().rows).toEqual([{ id: 3 }]);
  });

  test('an idle cluster receives no queries', async () => {
    const { table } = await subscribed();
    const { schemaReads } = table;
    await pass(60_000);
    expect([table.reads.length, table.schemaReads]).toEqual([1, schemaReads]);
  });

  test('a watch that cannot keep up is replaced by one that skips its backlog', async () => {
    const { table } = await subscribed();
    table.position = 1_000;
    for (let position = 2; position < 20; position++) {
      table.report(position);
      await pass(100);
    }
    expect(table.watches.map(({ from }) => from)).toEqual([1, 1_000]);
    expect(table.openWatches).toBe(1);
  });

  test('a possible schema change repeats the query only if the schema differs', async () => {
    const { table, getSnapshot } = await subscribed();
    table.altered?.();
    await pass(6_000);
    expect(table.reads).toHaveLength(1);
    Object.assign(table, { columns: ['id', 'added'], rows: [{ id: 1, added: null }] });
    table.altered?.();
    await pass(6_000);
    expect(getSnapshot().rows).toEqual([{ id: 1, added: null }]);
  });
});

describe('errors', () => {
  test('retries a read that failed because the token function did', async () => {
    const { table, getSnapshot } = await subscribed();
    const failure = { code: 'Unauthenticated', message: '', retryable: false, outcome: 'not-applied' } as const;
    table.failures.push(new KimberliteError({ ...failure, details: { temporary: true } }));
    table.write([]);
    await pass(1_000);
    expect(getSnapshot()).toMatchObject({ status: 'ready', rows: [] });
  });

  test('retries Resync and retryable errors with backoff', async () => {
    const { table, getSnapshot } = await subscribed();
    table.failures.push(...Array.from({ length: 10 }, () => error('Timeout', true)));
    table.rows = [];
    table.send(error('Resync'));
    await pass(1_000);
    expect(table.failures.length).toBeGreaterThanOrEqual(5);
    expect(getSnapshot()).toMatchObject({ status: 'ready', rows: [{ id: 1 }] });
    await pass(20_000);
    expect(getSnapshot()).toMatchObject({ status: 'ready', rows: [] });
  });

  test('a permanent error keeps the rows, and a new subscription tries again', async () => {
    const { table, subscribe, getSnapshot, unsubscribe } = await subscribed();
    table.send(error('PermissionDenied'));
    await pass();
    expect(getSnapshot()).toMatchObject({ status: 'failed', rows: [{ id: 1 }], error: { code: 'PermissionDenied' } });
    expect([table.openWatches, vi.getTimerCount()]).toEqual([0, 0]);
    unsubscribe();
    expect(getSnapshot().status).toBe('loading');
    subscribe(() => {});
    await pass();
    expect(getSnapshot().status).toBe('ready');
  });

  test('any other error is shown once, and ends when its cause does', async () => {
    const { table, getSnapshot, listener } = await subscribed();
    table.failures.push(error('TableNotFound'), error('TableNotFound'));
    table.send(error('TableNotFound'));
    await pass(4_000);
    expect(getSnapshot()).toMatchObject({ status: 'failed', rows: [{ id: 1 }], error: { code: 'TableNotFound' } });
    await pass(4_000);
    expect([getSnapshot().status, listener.mock.calls.length]).toEqual(['ready', 3]);
  });

  test('a signal ends current and later subscriptions', async () => {
    const controller = new AbortController();
    const { table, getSnapshot } = await subscribed(new FakeTable(), { signal: controller.signal });
    controller.abort();
    expect([getSnapshot().error?.code, table.openWatches]).toEqual(['Aborted', 0]);
    const later = table.live({}, { signal: controller.signal })[Symbol.asyncIterator]();
    await expect(later.next()).rejects.toMatchObject({ code: 'Aborted' });
  });

  test.each([
    [{ at: 1 }, {}, 't', 'at: a live query does not support it'],
    [{ cursor: 'c' }, {}, 't', 'cursor: a live query does not support it'],
    [{ explain: true }, {}, 't', 'explain: a live query does not support it'],
    [null, {}, 't', 'must be objects'],
    [{}, { timeoutMs: 1 }, 't', 'timeoutMs: unknown option'],
    [{}, { signal: new AbortController() }, 't', 'pass controller.signal'],
    [{}, {}, '$tables', 'system table $tables'],
  ])('refuses %j with %j on %s', (query, options, name, message) => {
    expect(() => new FakeTable().live(query as TableQuery, options as LiveOptions, name)).toThrow(message);
  });
});

test('rows are compared by value, and equal rows keep separate objects', () => {
  const row = (changes = {}) => ({ n: 2n ** 60n, at: new Date(5), bytes: Uint8Array.of(1), json: [{}], ...changes });
  const stable = new StableRows<object>();
  const first = stable.next([row(), row()]);
  expect(first[0]).not.toBe(first[1]);
  expect(stable.next([row(), row()])).toBe(first);
  for (const changes of [{ n: 2n ** 60n + 1n }, { at: new Date(6) }, { bytes: Uint8Array.of(2) }, { json: [[]] }]) {
    stable.next([row()]);
    expect(stable.next([row(changes)])).toEqual([row(changes)]);
  }
});
