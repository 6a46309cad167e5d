import { type Functions, type MutationContext, mutation, query, reject, z } from '@kimberlite/functions';
import type { SimSandbox } from '../environment/sandbox.ts';
import { read } from './project-functions.ts';
import type { ProjectRead } from './project-steps.ts';

/**
 * Whether this read makes the `board` query include its caller's id. Results without an id can be shared by all
 * viewers.
 */
export const showsCaller = (step: ProjectRead): boolean => step.type !== 'get' && step.query.where === undefined;

export const ticketTable = 'tickets';

export type TicketStep =
  /** Inserts `count` rows. Their ids are generated, unless one row is given its `id`. */
  | { readonly type: 'issue'; readonly owner: number; readonly count: number; readonly id?: number }
  /** Deletes the row that this run has inserted last, if there is one. */
  | { readonly type: 'withdraw' }
  | { readonly type: 'clear'; readonly owner: number }
  | { readonly type: 'reject' | 'throw' };

/** The generated columns of a row. */
export type Issued = { readonly id: number; readonly ref: string };

/** The result of the mutation, which is in the log. */
export interface TicketRun {
  readonly steps: readonly TicketStep[];
  readonly issued: readonly Issued[];
}

/** The version of the application's module. Every node loads a new one at the same moment. */
export class Deployments {
  current = 0;
  private readonly loaders: (() => void)[] = [];

  onDeploy(load: () => void): void {
    this.loaders.push(load);
  }

  deploy(): void {
    this.current += 1;
    for (const load of this.loaders) load();
  }
}

function issue({ tx }: MutationContext, { owner, count, id }: Extract<TicketStep, { type: 'issue' }>): Issued[] {
  const table = tx.table(ticketTable);
  const row = id === undefined ? { owner } : { id, owner };
  const rows =
    count === 1
      ? [table.insert(row, { returning: true }).row]
      : table.insertMany(Array<typeof row>(count).fill(row), { returning: true }).rows;
  return rows.map(({ id, ref }) => ({ id: Number(id), ref: String(ref) }));
}

/** The mutation `issue`, and the query `board`, whose result starts with the module's version. */
export const ticketFunctions = (sandbox: SimSandbox, version: number): Functions => ({
  issue: mutation(z.custom<readonly TicketStep[]>(), (context, steps) => {
    const table = context.tx.table(ticketTable);
    const issued: Issued[] = [];
    for (const step of steps) {
      sandbox.mayTerminate();
      if (step.type === 'issue') issued.push(...issue(context, step));
      else if (step.type === 'withdraw') table.deleteWhere({ id: issued.at(-1)?.id ?? 0 });
      else if (step.type === 'clear') table.deleteWhere({ owner: step.owner });
      else if (step.type === 'reject') return reject('Refused');
      else throw new Error('the mutation fails after its inserts');
    }
    return { steps, issued } satisfies TicketRun;
  }),
  board: query(z.custom<readonly ProjectRead[]>(), ({ tx, caller }, steps) => [
    version,
    ...steps.map((step) => read(tx, step)),
    steps.some(showsCaller) ? caller.id : null,
  ]),
});
