import type { Query } from '@kimberlite/language';
import { answerDigest, encodeQuery, type TypedAnswer } from '@kimberlite/wire/client';
import type { CallOptions } from '../driver/call-options.ts';
import type { TableDriver } from '../driver/table-driver.ts';
import { KimberliteError } from '../session/failure.ts';
import { answerOf, levelOf } from './read-results.ts';

// The first read is linearizable and sets the snapshot's position. Later reads use `at`. A projection has no past, so
// it is read in the present, and the snapshot moves there if the earlier reads give the same results at that position.

/** A query with its result in the snapshot. */
export interface Observed {
  /** The query, without an `at`. */
  readonly query: Query;
  readonly answer: TypedAnswer;
  /** The digest of the rows as they arrived, before any conversion. */
  readonly digest: number;
  /** Whether it was read with `at`, which shows that it names a table and not a projection. */
  readonly hasPast: boolean;
}

const hasNoPast = (error: unknown): boolean =>
  error instanceof KimberliteError && error.code === 'InvalidCommand' && error.details['path'] === 'at';

const hasCode = (error: unknown, code: KimberliteError['code']): boolean =>
  error instanceof KimberliteError && error.code === code;

/** Reads one state of the cluster with any number of concurrent queries. */
export class Snapshot {
  /** Set once a read has failed because the snapshot cannot be kept, even if the caller catches that error. */
  conflict: KimberliteError | undefined;
  private position: number | undefined;
  private readonly observed: Observed[] = [];
  private readonly projections = new Set<string>();
  /** Resolves when the read that may set the position has ended. */
  private moving: Promise<void> | undefined;
  private readonly driver: TableDriver;
  private readonly options: () => CallOptions;

  constructor(driver: TableDriver, options: () => CallOptions) {
    this.driver = driver;
    this.options = options;
  }

  async read(query: Query): Promise<Observed> {
    // Repeat only if another read has moved the snapshot meanwhile, or the table has turned out to be a projection.
    for (;;) {
      while (this.moving !== undefined) await this.moving;
      const { position } = this;
      if (position === undefined || this.projections.has(query.table)) {
        const moved = this.move(query);
        const end = (): void => {
          this.moving = undefined;
        };
        this.moving = moved.then(end, end);
        return moved;
      }
      const answer = await this.askAt(query, position);
      if (answer === null) this.projections.add(query.table);
      else if (this.moving === undefined && this.position === position) return this.note(query, answer, true);
    }
  }

  /** Runs a query outside the snapshot: at a position, or linearizably. */
  async ask(query: Query, position?: number): Promise<TypedAnswer> {
    const asked = position === undefined ? query : { at: { position }, ...query };
    const packed = this.driver.encodeShortQuery(asked) ?? encodeQuery(asked);
    const level = levelOf(position === undefined ? undefined : { atLeast: position });
    return answerOf(await this.driver.pinnedQuery(packed, level, this.options(), query.tenantId)).answer;
  }

  /** Runs the query on the state at `position`. Returns null if it reads a projection. */
  private async askAt(query: Query, position: number): Promise<TypedAnswer | null> {
    // A cursor is valid only with the `at` of its query. Prefixing it with that position keeps it valid after the
    // snapshot has moved.
    const prefix = `${position}.`;
    const own = query.cursor?.startsWith(prefix) ? { ...query, cursor: query.cursor.slice(prefix.length) } : query;
    try {
      const answer = await this.ask(own, position);
      return answer.cursor === undefined ? answer : { ...answer, cursor: prefix + answer.cursor };
    } catch (error) {
      if (hasNoPast(error)) return null;
      const isNewer = hasCode(error, 'TableNotFound') && (await this.hasTablesNow(query));
      throw isNewer || hasCode(error, 'PositionUnavailable')
        ? this.lose(query, 'has no history at the snapshot')
        : error;
    }
  }

  /** Distinguishes a table that was created after the snapshot from one that does not exist. */
  private async hasTablesNow(query: Query): Promise<boolean> {
    return !hasCode(await this.ask(query).catch((error: unknown) => error), 'TableNotFound');
  }

  private async move(query: Query): Promise<Observed> {
    const { observed } = this;
    // Earlier reads of projections must be checked at the new position, but cannot use `at`. So send them along with
    // this query: queries that are sent together nearly always read one position.
    const [answer, ...present] = await Promise.all([
      this.ask(query),
      ...observed.map((read) => (read.hasPast ? null : this.ask(read.query))),
    ]);
    const { position } = answer;
    const recheck = async (read: Observed, i: number): Promise<void> => {
      const again = present[i]?.position === position ? present[i] : await this.askAt(read.query, position);
      if (!again || answerDigest(again) !== read.digest) throw this.lose(read.query, 'has changed since it was read');
    };
    if (position !== this.position) await Promise.all(observed.map(recheck));
    this.position = position;
    return this.note(query, answer, false);
  }

  private note(query: Query, answer: TypedAnswer, hasPast: boolean): Observed {
    const read = { query, answer, digest: answerDigest(answer), hasPast };
    this.observed.push(read);
    return read;
  }

  private lose({ tenantId, table }: Query, problem: string): KimberliteError {
    this.conflict ??= new KimberliteError({
      code: 'Conflict',
      message: `"${table}" ${problem}; run the transaction again`,
      retryable: true,
      outcome: 'not-applied',
      details: { tenantId, table },
    });
    return this.conflict;
  }
}
