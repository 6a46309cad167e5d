import { isObject } from '@kimberlite/base/internal';
import { type ColumnTypes, type Reader, tableTypes } from '@kimberlite/tooling';
import { type Tally, valueFailure } from '../rows/value-failure.ts';
import { Problem } from '../values/problem.ts';
import { isRoundedTime, readUnambiguousDate, type TimeFlags } from '../values/timestamps.ts';

type Row = Readonly<Record<string, unknown>>;

/** The most tables whose column types are cached. */
const cachedTablesMax = 4_096;

/** Text with the digits of a date, other than the forms that commands accept as they are. */
const mayNeedRewriting = (value: unknown): value is string =>
  typeof value === 'string' &&
  value.length < 80 &&
  /\d[-/. ].*\d\d/.test(value) &&
  !/^\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d(\.\d{1,6})?)?(Z|[+-]\d\d:\d\d))?$/.test(value);

const rowFields = ['row', 'rows', 'set', 'min', 'max', 'key'];

/** Rewrites the timestamps of row commands, such as PostgreSQL's `2024-01-01 10:00:00+00`, as microseconds. */
export class CommandTimestamps {
  private readonly types = new Map<string, ColumnTypes>();
  private readonly reader: Reader;
  private readonly flags: TimeFlags;
  private readonly rounded: Tally;

  /** `rounded` receives the times with more digits than a timestamp holds. */
  constructor(reader: Reader, flags: TimeFlags, rounded: Tally) {
    this.rounded = rounded;
    this.reader = reader;
    this.flags = flags;
  }

  /**
   * Returns the command with its timestamps rewritten. Call it in file order, and only after the previous command was
   * submitted, because that command may create or alter the table whose column types are needed.
   */
  async rewrite(command: unknown, line: number, outerTenant?: unknown): Promise<unknown> {
    if (!isObject(command)) return command;
    const { type, table, commands, tenantId = outerTenant } = command;
    if (typeof type === 'string' && /Table$|Tenant$/.test(type)) this.types.clear();
    if (type === 'Transaction' && Array.isArray(commands)) {
      const parts: unknown[] = [];
      for (const part of commands) parts.push(await this.rewrite(part, line, tenantId));
      return { ...command, commands: parts };
    }
    let rewritten = command;
    for (const field of rowFields) {
      const given = command[field];
      const rows: readonly unknown[] = Array.isArray(given) ? given : [given];
      if (!rows.some((row) => isObject(row) && Object.values(row).some(mayNeedRewriting))) continue;
      const types = await this.typesOf(Number(tenantId), String(table));
      const converted = rows.map((row) => (isObject(row) ? this.rewriteRow(row, types, line) : row));
      rewritten = { ...rewritten, [field]: Array.isArray(given) ? converted : converted[0] };
    }
    return rewritten;
  }

  private async typesOf(tenantId: number, table: string): Promise<ColumnTypes> {
    if (!Number.isSafeInteger(tenantId) || tenantId < 1) return new Map();
    const key = `${tenantId}/${table}`;
    const types = this.types.get(key) ?? (await tableTypes(this.reader, tenantId, table));
    if (this.types.size >= cachedTablesMax) this.types.clear();
    this.types.set(key, types);
    return types;
  }

  /** Converts the texts in a row's timestamp columns. A text that is not a date is left for the cluster to reject. */
  private rewriteRow(row: Row, types: ColumnTypes, line: number): Row {
    const rewritten = { ...row };
    for (const [name, field] of Object.entries(row)) {
      if (types.get(name) !== 'timestamp' || !mayNeedRewriting(field)) continue;
      const value = readUnambiguousDate(field.trim(), this.flags);
      if (value instanceof Problem) {
        if (value.needsFlag) throw valueFailure(name, { line, field }, value);
        continue;
      }
      rewritten[name] = value;
      if (isRoundedTime(field, {})) this.rounded.add(field, line);
    }
    return rewritten;
  }
}
