import { assert, err, ok, type Result } from '@kimberlite/base';
import { checkedKey } from '../commands/apply-row.ts';
import { digestedQuery, rowDigest, writeDigest } from '../commands/check-read.ts';
import { handlerOf } from '../commands/transaction.ts';
import type { Read, TransactionPart } from '../command.ts';
import type { KernelError } from '../error.ts';
import type { CommandResult } from '../outcome.ts';
import type { Query, QueryAnswer } from '../query/query-types.ts';
import type { Draft } from '../state/draft.ts';
import { showRow } from '../values/cell.ts';
import type { Row } from '../values/value.ts';
import type { Reader } from './reader.ts';
import { typesProblem } from '../constraints/expected-types.ts';
import type { ExpectedTypes } from '../values/column-types.ts';
import { parseCommand, parseFields } from '../shapes/parse-command.ts';

/** Runs a mutation's reads and writes on a fork, and records them as the parts of a Transaction. It must end at the first error. */
export class Recording implements Reader {
  readonly tenantId: number;
  readonly reads: Read[] = [];
  /** Includes a write that was rejected, so that the log decides whether it is. */
  readonly commands: TransactionPart[] = [];
  private readonly draft: Draft;

  constructor(draft: Draft, tenantId: number) {
    this.draft = draft;
    this.tenantId = tenantId;
  }

  /** The `$version` that the rows which it writes have on the fork. */
  get position(): number {
    return this.draft.position;
  }

  isTable(name: string): boolean {
    return this.draft.table(this.tenantId, name) !== undefined;
  }

  typesProblem(types: ExpectedTypes): KernelError | undefined {
    return typesProblem(this.draft, this.tenantId, types);
  }

  get(name: string, fields: Row): Result<Row | null, KernelError> {
    const { draft, tenantId } = this;
    const table = draft.table(tenantId, name);
    if (table === undefined) return err(draft.missingTable(tenantId, name));
    const key = checkedKey(table, parseFields(name, fields), draft.version);
    if (typeof key !== 'string') return err(key);
    const row = table.rows.get(key);
    const digest = rowDigest(draft, row);
    if (!digest.ok) return digest;
    this.reads.push({ after: this.commands.length, table: name, key: fields, digest: digest.value });
    return ok(row === undefined ? null : showRow(table.columns, row));
  }

  query(query: Query): Result<QueryAnswer, KernelError> {
    const found = digestedQuery(this.draft, query);
    if (!found.ok) return found;
    this.reads.push({ after: this.commands.length, query, digest: found.value.digest });
    return ok(found.value.answer);
  }

  /** Applies a validated write. What it returns is a read too, so an Upsert's `inserted` alone is withheld. */
  write(part: TransactionPart): Result<CommandResult | undefined, KernelError> {
    const { draft } = this;
    assert(part.tenantId === this.tenantId, 'a transaction is about one tenant');
    const after = this.commands.push(part);
    const parsed = parseCommand(part);
    const problem = handlerOf(parsed).apply(draft, parsed);
    const { result } = draft;
    draft.result = undefined;
    if (problem !== undefined) return err(problem);
    if (result === undefined || ('inserted' in result && !('row' in result))) return ok(undefined);
    this.reads.push({ after, digest: writeDigest(result) });
    return ok(result);
  }
}
