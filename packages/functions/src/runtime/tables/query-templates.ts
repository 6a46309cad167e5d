import { isWellFormed, ok, type Result } from '@kimberlite/base';
import { copyInput, type RowMapping } from '@kimberlite/client/internal';
import { isRecord, type KernelError, type Query, queryLimitMax, validateQuery, type Where } from '@kimberlite/kernel';

// Converting, validating and copying a query take longer than reading a few rows. A handler repeats a few forms of
// query, which differ only in their operands, limit and cursor. The first valid query of a form therefore becomes a
// template, and later ones need only those values checked. Anything unusual or invalid takes the general path, which
// also words the error.

/** These bound the memory of one table's templates. The oldest is dropped. */
const templatesMax = 16;
const formLengthMax = 128;
const textLengthMax = 128;
/** The longest cursor that a template accepts, well below the limit that validation enforces. */
const cursorLengthMax = 4_096;

const { hasOwnProperty } = Object.prototype;
const marks = { list: -1, record: -2, end: -3, number: -4, text: -5, flag: -6 } as const;

/** Whether the operator is a plain comparison. Those accept an operand of any length. */
const isComparison = (name: string): boolean =>
  name === 'gte' || name === 'gt' || name === 'lte' || name === 'lt' || name === 'eq' || name === 'ne';

/**
 * A query, split into its structure (`form`) and the values that vary between calls. Each method returns false or
 * undefined if the query cannot use a template.
 */
class SplitQuery {
  readonly form: unknown[] = [];
  where: Where | undefined = undefined;
  limit: number | undefined = undefined;
  cursor: string | undefined = undefined;

  read(given: unknown): boolean {
    try {
      return this.members(given);
    } catch {
      // A getter or a proxy has thrown, which the general path reports.
      return false;
    }
  }

  private members(given: unknown): boolean {
    if (!isRecord(given)) return false;
    for (const name in given) {
      const member = given[name];
      if (member === undefined) continue;
      this.form.push(name);
      if (!hasOwnProperty.call(given, name) || !this.member(name, member)) return false;
    }
    return this.form.length <= formLengthMax;
  }

  hasForm(other: readonly unknown[]): boolean {
    const { form } = this;
    if (form.length !== other.length) return false;
    for (let i = 0; i < form.length; i++) if (form[i] !== other[i]) return false;
    return true;
  }

  private member(name: string, value: unknown): boolean {
    switch (name) {
      case 'where':
        this.where = this.conditions(value, false) as Where | undefined;
        return this.where !== undefined;
      case 'limit':
        this.limit = value as number;
        return Number.isInteger(value) && this.limit >= 1 && this.limit <= queryLimitMax;
      case 'cursor':
        this.cursor = value as string;
        return typeof value === 'string' && value.length <= cursorLengthMax;
      case 'orderBy':
      case 'select':
      case 'with':
      case 'groupBy':
      case 'aggregates':
        return this.constant(value);
      default:
        return false;
    }
  }

  /** Copies a `where`, or the comparisons of one of its columns. */
  private conditions(given: unknown, isOfColumn: boolean): object | undefined {
    if (!isRecord(given)) return undefined;
    const copy: Record<string, unknown> = {};
    for (const name in given) {
      if (!hasOwnProperty.call(given, name) || (isOfColumn ? !isComparison(name) : name === '__proto__'))
        return undefined;
      this.form.push(name);
      const value = given[name];
      const copied = this.operand(value) ? value : isOfColumn ? undefined : this.conditions(value, true);
      if (copied === undefined) return undefined;
      copy[name] = copied;
    }
    this.form.push(marks.end);
    return copy;
  }

  /**
   * Adds an operand. Its type is part of the query's form, because a timestamp refuses numbers, and null has its own
   * rules.
   */
  private operand(value: unknown): boolean {
    if (typeof value === 'number' && Number.isFinite(value)) this.form.push(marks.number);
    else if (typeof value === 'string' && isWellFormed(value)) this.form.push(marks.text);
    else if (typeof value === 'boolean') this.form.push(marks.flag);
    else if (value === null) this.form.push(null);
    else return false;
    return true;
  }

  private constant(value: unknown): boolean {
    const { form } = this;
    if (form.length > formLengthMax) return false;
    if (typeof value !== 'object') {
      form.push(value);
      return typeof value === 'string'
        ? value.length <= textLengthMax
        : value === true || (typeof value === 'number' && value > 0);
    }
    if (Array.isArray(value)) {
      form.push(marks.list);
      for (let i = 0; i < value.length; i++) if (!this.constant(value[i])) return false;
    } else if (isRecord(value)) {
      form.push(marks.record);
      for (const name in value) {
        form.push(name);
        // Make no template for a nested `where`, which has operands of its own, or for a time zone, which becomes a
        // long list of offsets.
        if (name === 'where' || name === 'timeZone') return false;
        if (!hasOwnProperty.call(value, name) || !this.constant(value[name])) return false;
      }
    } else return false;
    form.push(marks.end);
    return true;
  }
}

interface Template {
  readonly form: readonly unknown[];
  /**
   * The validated query into which a call's values are inserted. Null if converting this form changes its `where`, so
   * that each call needs full validation.
   */
  readonly query: Query | null;
}

type Checked = Result<Query, KernelError>;

/** Turns what handlers pass to one table's `query` into valid queries, which share no object with the handler. */
export class QueryTemplates {
  private readonly table: string;
  private readonly mapping: RowMapping;
  /**
   * The list is replaced and never changed in place, because the sandbox can terminate a handler in the middle of any
   * method.
   */
  private templates: readonly Template[] = [];

  constructor(table: string, mapping: RowMapping) {
    this.table = table;
    this.mapping = mapping;
  }

  check(given: object, tenantId: number): Checked {
    const split = new SplitQuery();
    if (tenantId < 1 || !split.read(given)) return this.checkFully(given, tenantId);
    const template = this.templates.find(({ form }) => split.hasForm(form));
    // Learn from a copy of the query. A getter could otherwise give the form one value and the template another.
    if (template === undefined) return this.learn(copyInput(given), tenantId);
    if (template.query === null) return this.checkFully(given, tenantId);
    const query = { ...template.query };
    query.tenantId = tenantId;
    if (split.where !== undefined) query.where = split.where;
    if (split.limit !== undefined) query.limit = split.limit;
    if (split.cursor !== undefined) query.cursor = split.cursor;
    return ok(query);
  }

  private checkFully(given: object, tenantId: number): Checked {
    const valid = validateQuery(this.mapping.input(Object.assign({}, given, { tenantId, table: this.table })));
    return valid.ok ? ok(copyInput(valid.value)) : valid;
  }

  private learn(given: object, tenantId: number): Checked {
    const checked = this.checkFully(given, tenantId);
    const split = new SplitQuery();
    if (!checked.ok || !split.read(given)) return checked;
    const query = { ...checked.value };
    const keepsWhere = JSON.stringify(query.where) === JSON.stringify(split.where);
    // All tenants share the template, so remove this query's operands and cursor from it.
    if (query.where !== undefined) query.where = {};
    if (query.cursor !== undefined) query.cursor = '';
    this.templates = [
      { form: split.form, query: keepsWhere ? query : null },
      ...this.templates.slice(0, templatesMax - 1),
    ];
    return checked;
  }
}
