import {
  defineFunctions,
  type Functions,
  type MutationContext,
  mutation,
  type QueryContext,
  query,
  z,
} from '@kimberlite/functions';
import type { CommandInput } from '@kimberlite/kernel';

/** The input of a call through a gateway. */
export interface Note {
  /** Identifies the call. It is unique, except that all calls of one started action use that action's `runId`. */
  readonly id: string;
  /** The role and id of the caller that the handler must see. */
  readonly by: string;
  readonly isPrivate: boolean;
  readonly isOfRun: boolean;
}

/** What every handler returns. `count` is the tenant's counter, to which each mutation adds one. */
export interface Noted {
  readonly note: Note;
  readonly seen: string;
  readonly count: number;
}

export const createCounter = (tenantId: number): CommandInput => ({
  type: 'CreateTable',
  tenantId,
  table: 'counter',
  columns: { id: 'int', count: 'int' },
  primaryKey: ['id'],
});

export const describeCaller = ({ role, id }: { readonly role: string; readonly id: string }): string => `${role} ${id}`;

type Context<Full extends QueryContext> = Pick<Full, 'tx'> & { readonly caller: Parameters<typeof describeCaller>[0] };

const peek = ({ tx, caller }: Context<QueryContext>, note: Note): Noted => ({
  note,
  seen: describeCaller(caller),
  count: Number(tx.table('counter').get({ id: 1 })?.['count'] ?? 0),
});

function count(context: Context<MutationContext>, note: Note): Noted {
  const before = peek(context, note);
  context.tx.table('counter').upsert({ id: 1, count: before.count + 1 });
  return { ...before, count: before.count + 1 };
}

const note = z.custom<Note>();

export const gatewayFunctions: Functions = defineFunctions({
  count: mutation(note, count, { public: true }),
  countPrivately: mutation(note, count),
  peek: query(note, peek, { public: true }),
  peekPrivately: query(note, peek),
});
