import { randomUUID } from 'node:crypto';
import type { BetterAuthOptions } from 'better-auth';
import {
  type AdapterFactoryCustomizeAdapterCreator,
  type CleanedWhere,
  createAdapterFactory,
  type DBAdapter,
} from 'better-auth/adapters';
import { filterOf } from './conditions.ts';
import type { Operation, Row } from './store.ts';
import { type Call, type Perform, performAlone, transact } from './transaction.ts';

/** Rows that one operation reads or changes. One revocation takes as many sessions. */
const pageRowsMax = 1000;
/** Each deleted user is revoked by a write of its own, and a mutation has 256. */
const deletedUsersMax = 100;

interface Target {
  readonly model: string;
  readonly modelKey?: string | undefined;
  readonly where?: CleanedWhere[] | undefined;
}

type Change =
  | { readonly type: 'find' | 'delete' }
  | Pick<Extract<Operation, { type: 'update' }>, 'type' | 'set' | 'add'>;

const methodsOf =
  (perform: Perform): AdapterFactoryCustomizeAdapterCreator =>
  ({ options, getDefaultModelName, getFieldName }) => {
    const keyOf = ({ model, modelKey }: Target): string => modelKey ?? getDefaultModelName(model);

    /** Applies `change` to the first `limit` matching rows, a page at a time. */
    async function each(target: Target, change: Change, limit: number, shape: object = {}): Promise<Row[]> {
      const [model, filter] = [keyOf(target), filterOf(target.where)];
      const pageRows = change.type === 'delete' && model === 'user' ? deletedUsersMax : pageRowsMax;
      const rows: Row[] = [];
      for (let cursor: string | undefined; rows.length < limit; ) {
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
      // In the order of its index, a page of expired rows reads no others.
      const range =
        target.where?.length === 1 && target.where.find(({ operator = 'eq' }) => /^[lg]te?$/.test(operator));
      const shape = { select: ['id'], ...(range && { orderBy: [range.field] }) };
      return (await each(target, { type: 'delete' }, Infinity, shape)).length;
    }

    return {
      async create(target) {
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
      update: (target) => first(target, { type: 'update', set: target.update as Row }),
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
export const createAdapter =
  (call: Call) =>
  (options: BetterAuthOptions): DBAdapter =>
    createAdapterFactory({
      adapter: methodsOf((operation) => performAlone(call, operation)),
      config: {
        transaction: (work) =>
          transact(call, (perform) => work(createAdapterFactory({ config, adapter: methodsOf(perform) })(options))),
        ...config,
      },
    })(options);
