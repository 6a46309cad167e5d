import { mayFollowRelations } from '@kimberlite/language/queries';
import type { Query, QueryInput, Read } from '@kimberlite/language';
import { validateQuery } from '@kimberlite/wire/client';
import type { QueryResult } from '../calls/call-types.ts';
import { convertInput, untyped } from '../calls/convert-input.ts';
import type { Internals } from '../calls/internals.ts';
import { withBigints } from '../calls/read-results.ts';
import type { Snapshot } from '../calls/snapshot.ts';
import { mayOverlap } from '../calls/write-overlap.ts';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import { assertOpen, type Recording } from './transaction.ts';
import { copyInput } from '../calls/copy-input.ts';

// The kernel repeats every read before the first write, which finds other clients' changes. It also repeats a read at
// its place among the writes if they could affect it. If only that check fails, the read has missed the transaction's
// own write.

const refusal = (message: string): KimberliteError => new KimberliteError(invalidOption(message));

const readAfterWrite = (table: unknown): KimberliteError =>
  refusal(`cannot read "${table}" after a write of this transaction that may change the result; read before you write`);

/** What one run of a `transact` callback reads. */
export class ReadSet {
  /** The number of reads that have no answer yet. */
  pending = 0;
  private readonly beforeWrites: Read[] = [];
  private readonly amongWrites: (Read & { readonly after: number })[] = [];
  private readonly snapshot: Snapshot;
  private readonly recording: Recording;
  private readonly client: Pick<Internals, 'ints' | 'nulls'>;

  constructor(snapshot: Snapshot, recording: Recording, client: Pick<Internals, 'ints' | 'nulls'>) {
    this.snapshot = snapshot;
    this.recording = recording;
    this.client = client;
  }

  /** `after` is the number of commands that were recorded before the read. */
  async read(input: QueryInput, after: number, isByKey: boolean): Promise<QueryResult> {
    assertOpen(this.recording);
    const asked = this.check(copyInput(input));
    // Record the query without `types`, because the commit only compares the digest of its result.
    const { types: _expected, ...query } = asked;
    const writes = this.writesTo(query.table, after);
    if (writes.some((write) => mayOverlap(write, query.where ?? {}, isByKey))) throw readAfterWrite(query.table);
    this.pending++;
    try {
      const { answer, digest, hasPast } = await this.snapshot.read(asked);
      const mayBeDerived = after > 0 && !hasPast;
      if (mayBeDerived && writes.length === 0) await this.checkSource(query, after);
      this.beforeWrites.push({ query, digest });
      if (mayBeDerived || writes.length > 0 || this.mayReachWrites(query, after))
        this.amongWrites.push({ query, digest, after });
      const { types, related, ...result } = answer;
      if (this.client.ints !== 'bigint') return result;
      return { ...result, rows: result.rows.map((row) => withBigints(row, types, related)) };
    } finally {
      this.pending--;
    }
  }

  /** The `reads` of the transaction. */
  list(): readonly Read[] {
    return [...this.beforeWrites, ...this.amongWrites.sort((a, b) => a.after - b.after)];
  }

  /** Turns a conflict with the transaction's own writes into a final error, because every retry would meet it again. */
  explain(error: unknown): unknown {
    if (!(error instanceof KimberliteError) || error.code !== 'Conflict') return error;
    const index = Number(/^reads\[(\d+)/.exec(String(error.details['at']))?.[1]);
    return index >= this.beforeWrites.length ? readAfterWrite(error.details['table']) : error;
  }

  private check(input: QueryInput): Query {
    const valid = validateQuery(convertInput(input, { ...untyped, isSql: this.client.nulls === 'sql' }));
    if (!valid.ok) throw new KimberliteError(rejection(valid.error));
    const { at, table } = valid.value;
    if (at !== undefined) throw refusal('at: a transaction reads its own snapshot; read the past outside it');
    if (table.startsWith('$')) throw refusal(`a transaction cannot read the system table ${table}; read it outside`);
    return valid.value;
  }

  private writesTo(table: unknown, after: number): readonly object[] {
    const { commands, targets } = this.recording;
    return commands.filter((_, i) => i < after && targets[i] !== undefined && targets[i].name === table);
  }

  /** Whether writes to other tables could change the result: through the query's relations, or by a cascade. */
  private mayReachWrites(query: Query, after: number): boolean {
    if (after === 0) return false;
    const isDelete = (command: object): boolean => 'type' in command && String(command.type).startsWith('Delete');
    return mayFollowRelations(query) || this.recording.commands.slice(0, after).some(isDelete);
  }

  /** Refuses a read of a projection whose table has been written. */
  private async checkSource({ tenantId, table }: Query, after: number): Promise<void> {
    const query = { tenantId, table: '$projections', where: { projection: { eq: table } }, select: ['table'] };
    const [projection] = (await this.snapshot.ask(query)).rows;
    if (this.writesTo(projection?.['table'], after).length > 0) throw readAfterWrite(table);
  }
}
