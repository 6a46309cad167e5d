import { randomUUID } from 'node:crypto';
import type { BetterAuthOptions } from 'better-auth';
import {
  type AdapterFactoryCustomizeAdapterCreator,
  type CleanedWhere,
  createAdapterFactory,
  type DBAdapter,
} from 'better-auth/adapters';
import { type Filter, filterOf } from './conditions.ts';
import type { EncryptedValues } from './encrypted-values.ts';
import { banWhenFull, deleteSessions, sweeper } from './sessions.ts';
import type { Operation, Row } from './store.ts';
import { type Call, type Perform, performAlone, transact } from './transaction.ts';

/** Rows that one operation reads or changes. */
const pageRowsMax = 1000;
/** The most users that one mutation deletes. Revoking each takes one of the mutation's 256 writes. */
const deletedUsersMax = 100;

interface Target {
  readonly model: string;
  readonly modelKey?: string | undefined;
  readonly where?: CleanedWhere[] | undefined;
}

type Change =
  { readonly type: 'find' | 'delete' } | Pick<Extract<Operation, { type: 'update' }>, 'type' | 'set' | 'add'>;

interface AdapterOptions {
  readonly encrypted?: EncryptedValues;
  /** Whether new sessions remove expired ones. */
  readonly sweeps?: boolean;
}

/** What an adapter shares with its transactions. */
interface Shared {
  readonly call: Call;
  readonly alone: Perform;
  readonly encrypted: EncryptedValues | undefined;
  readonly sweep: ReturnType<typeof sweeper> | undefined;
}

const methodsOf =
  ({ call, alone, encrypted, sweep }: Shared, given: Perform): AdapterFactoryCustomizeAdapterCreator =>
  ({ options, getDefaultModelName, getFieldName }) => {
    const perform = encrypted?.around(given) ?? given;
    const filterFor = ({ where }: Target): Filter =>
      filterOf(encrypted ? where?.map((clause) => ({ ...clause, value: encrypted.originalOf(clause.value) })) : where);
    const keyOf = ({ model, modelKey }: Target): string => modelKey ?? getDefaultModelName(model);

    /** Applies `change` to the first `limit` matching rows, a page at a time. */
    async function each(target: Target, change: Change, limit: number, shape: object = {}): Promise<Row[]> {
      const [model, filter] = [keyOf(target), filterFor(target)];
      const pageRows = change.type === 'delete' && model === 'user' ? deletedUsersMax : pageRowsMax;
      const rows: Row[] = [];
      for (let cursor: string | undefined; rows.length < limit;) {
        const page = { limit: Math.min(pageRows, limit - rows.length), ...(cursor !== undefined && { cursor }) };
        const found = await perform({ model, query: { ...filter, ...shape, ...page }, ...change });
        rows.push(...found.rows);
        if ((cursor = found.cursor) === undefined) break;
      }
      return rows;
    }

    const first = async <T>(target: Target, change: Change): Promise<T | null> =>
      ((await each(target, change, 1))[0] as T | undefined) ?? null;

    async function deleteMany(target: Target): Promise<number> {
      if (keyOf(target) === 'session') return deleteSessions(alone, perform, filterFor(target));
      // If the only condition is a range, as for expired rows, sort by that field. Each page can then follow the
      // field's index, and reads no other rows.
      const range =
        target.where?.length === 1 && target.where.find(({ operator = 'eq' }) => /^[lg]te?$/.test(operator));
      const shape = { select: ['id'], ...(range && { orderBy: [range.field] }) };
      return (await each(target, { type: 'delete' }, Infinity, shape)).length;
    }

    async function update<T>(target: Target, set: Row): Promise<T | null> {
      try {
        return await first(target, { type: 'update', set });
      } catch (error) {
        const isFull = given === alone && Object(error).code === 'QuotaExceeded';
        const mayBan = keyOf(target) === 'user' && options.plugins?.some(({ id }) => id === 'admin');
        if (!isFull || !mayBan || set[getFieldName({ model: 'user', field: 'banned' })] !== true) throw error;
        const userColumn = getFieldName({ model: 'session', field: 'userId' });
        return (await banWhenFull(call, filterFor(target), set, userColumn)) as T | null;
      }
    }

    return {
      async create(target) {
        if (keyOf(target) === 'session') await sweep?.(getFieldName({ model: 'session', field: 'expiresAt' }));
        const isSerial = options.advanced?.database?.generateId === 'serial';
        const row = isSerial ? target.data : { id: randomUUID(), ...target.data };
        return (await perform({ type: 'insert', model: keyOf(target), row })).rows[0] as typeof target.data;
      },
      findOne: (target) => first(target, { type: 'find' }),
      async findMany({ limit, offset, select, sortBy, ...target }) {
        const column = (field: string): string => getFieldName({ model: keyOf(target), field });
        return (await each(target, { type: 'find' }, limit, {
          ...(offset && { offset }),
          ...(select?.length && { select: select.map(column) }),
          ...(sortBy && { orderBy: [{ column: column(sortBy.field), direction: sortBy.direction }] }),
        })) as never[];
      },
      count: async (target) =>
        Number((await each(target, { type: 'find' }, 1, { aggregates: { n: 'count' } }))[0]?.['n']),
      update: (target) => update(target, target.update as Row),
      updateMany: async (target) =>
        (await each(target, { type: 'update', set: target.update }, Infinity, { select: ['id'] })).length,
      incrementOne: (target) => first(target, { type: 'update', set: target.set ?? {}, add: target.increment }),
      consumeOne: (target) => first(target, { type: 'delete' }),
      delete: async (target) => void (target.where.length > 0 && (await deleteMany(target))),
      deleteMany,
    };
  };

const config = { adapterId: 'kimberlite', adapterName: 'Kimberlite' };

/** better-auth's `database`, which reaches the tables through `call`. */
export function createAdapter(
  call: Call,
  { encrypted, sweeps }: AdapterOptions = {},
): (options: BetterAuthOptions) => DBAdapter {
  const alone: Perform = (operation) => performAlone(call, operation);
  const shared = { call, alone, encrypted, sweep: sweeps ? sweeper(alone) : undefined };
  return (options) =>
    createAdapterFactory({
      adapter: methodsOf(shared, alone),
      config: {
        transaction: (work) =>
          transact(call, (perform) =>
            work(createAdapterFactory({ config, adapter: methodsOf(shared, perform) })(options)),
          ),
        ...config,
      },
    })(options);
}
