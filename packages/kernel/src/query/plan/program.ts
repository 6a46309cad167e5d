import { err, ok, type Result } from '@kimberlite/base';
import type {
  Column,
  ColumnType,
  Computed,
  JsonValue,
  KernelError,
  LocalTime,
  Value,
  Where,
} from '@kimberlite/language';
import type { TermType, WrittenOperation } from '@kimberlite/language/queries';
import { constantType, operationOf, signatures } from '@kimberlite/language/queries';
import { clip } from '@kimberlite/language/rejections';
import { isRecord, normalInt } from '@kimberlite/language/values';
import { parsePath, valueAtPath } from '../../conditions/json-path.ts';
import {
  computedFromItself,
  computedNameTaken,
  countOfOne,
  unknownOperand,
  wrongConstant,
  wrongOperands,
} from '../../rejections/reject-computed.ts';
import { columnNames } from '../../rows/columns.ts';
import type { Relation } from '../../schema/relations.ts';
import type { QueryTable } from '../../state/state.ts';
import { castValue, evaluatorOf, type Term } from './operations.ts';
import { endRelation, followPath, pathProblem, type ReferencePath, type Tables } from './reference-path.ts';

// Resolves the names in valid expressions against a table, and checks their types.

/** A stored cell that expressions read: in the row, or at the end of references. */
export interface Input {
  /** Its index among the program's inputs. */
  readonly place: number;
  readonly steps: readonly Relation[];
  /** The column's place in the table that it comes from. */
  readonly from: number;
  readonly column: Column;
}

export interface Count {
  /** The inputs that hold the parent's key. */
  readonly key: readonly number[];
  readonly relation: Relation;
  readonly where: Where;
}

/** What one computed column reads, directly or through other computed columns. */
interface Uses {
  readonly name: string;
  readonly inputs: Set<number>;
  readonly counts: Set<number>;
  /** The number of its own operators and operands. */
  size: number;
}

export interface ComputedColumn extends Readonly<Uses> {
  readonly column: Column;
  readonly term: Term;
}

/** The computed columns of one table in one query. Their places follow the table's own. */
export interface Program {
  readonly table: QueryTable;
  readonly columns: readonly ComputedColumn[];
  readonly inputs: readonly Input[];
  readonly counts: readonly Count[];
}

type Compiled = Result<Term, KernelError>;

function constantTerm(given: Value, type = constantType(given)): Term {
  const constant = typeof given === 'bigint' ? normalInt(given) : given === 0 ? 0 : given;
  return { type, constant, evaluate: () => constant };
}

/** The types whose values are written as text in JSON. */
const isSpelled = (type: TermType): type is ColumnType => ['timestamp', 'decimal', 'uuid', 'int'].includes(type);

class Compiler {
  readonly inputs: Input[] = [];
  readonly counts: Count[] = [];
  /**
   * The compiled columns by name. An entry is null while that column is being compiled, which reveals circular
   * definitions.
   */
  private readonly columns = new Map<string, ComputedColumn | null>();
  private readonly inputsByPath = new Map<string, number>();
  private readonly state: Tables;
  private readonly table: QueryTable;
  private readonly computed: Computed;

  constructor(state: Tables, table: QueryTable, computed: Computed) {
    this.state = state;
    this.table = table;
    this.computed = computed;
  }

  column(name: string): Result<ComputedColumn, KernelError> {
    const known = this.columns.get(name);
    if (known !== undefined) return known === null ? err(computedFromItself(this.table, name)) : ok(known);
    if (this.table.places.has(name)) return err(computedNameTaken(this.table, name));
    this.columns.set(name, null);
    const uses: Uses = { name, inputs: new Set(), counts: new Set(), size: 0 };
    const term = this.term(this.computed[name], uses);
    if (!term.ok) return term;
    const type = term.value.type === 'null' ? 'text' : term.value.type;
    // Sum the inputs' counts of type changes, so that changing an operand's type invalidates cursors that sort by this
    // column.
    const rekeyed = [...uses.inputs].reduce((sum, i) => sum + (this.inputs[i]?.column.rekeyed ?? 0), 0);
    const compiled = { column: { name, type, nullable: true, rekeyed }, term: term.value, ...uses };
    this.columns.set(name, compiled);
    return ok(compiled);
  }

  private term(expression: unknown, uses: Uses): Compiled {
    uses.size += 1;
    if (typeof expression === 'string')
      return Object.hasOwn(this.computed, expression) ? this.other(expression, uses) : this.stored(expression, uses);
    if (!isRecord(expression)) return ok(constantTerm(expression as Value));
    const operation = operationOf(expression);
    if (operation !== undefined) return this.operation(operation, expression, uses);
    const { count, where = {}, value } = expression;
    return typeof count === 'string' ? this.count(count, where as Where, uses) : ok(constantTerm(value as Value));
  }

  private other(name: string, uses: Uses): Compiled {
    const other = this.column(name);
    if (!other.ok) return other;
    for (const input of other.value.inputs) uses.inputs.add(input);
    for (const count of other.value.counts) uses.counts.add(count);
    const index = Object.keys(this.computed).indexOf(name);
    return ok({ type: other.value.term.type, evaluate: (row) => row.column(index) });
  }

  private stored(name: string, uses: Uses): Compiled {
    const path = followPath(this.state, this.table, name, 'column');
    const { table, rest } = path;
    const own = table.places.get(rest);
    const end = own === undefined ? parsePath(table, rest) : { place: own, steps: [] };
    if (end === undefined) {
      const known = clip(columnNames(table).join(', '));
      return err(pathProblem(this.state, path, 'column') ?? unknownOperand(table, clip(rest), known));
    }
    const index = this.input(path, end.place, uses);
    const { type } = table.columns[end.place] as Column;
    uses.size += end.steps.length;
    if (own !== undefined) return ok({ type, evaluate: (row) => row.input(index) });
    return ok({ type, evaluate: (row) => valueAtPath(row.input(index) as JsonValue, end.steps) });
  }

  private input({ steps, table }: ReferencePath, from: number, uses: Uses): number {
    const key = [...steps.map(({ reference }) => reference.name), from].join('/');
    const place = this.inputsByPath.get(key) ?? this.inputs.length;
    this.inputsByPath.set(key, place);
    this.inputs[place] ??= { place, steps, from, column: table.columns[from] as Column };
    uses.inputs.add(place);
    return place;
  }

  private count(name: string, where: Where, uses: Uses): Compiled {
    const path = followPath(this.state, this.table, name, 'relation');
    const relation = endRelation(this.state, path);
    if (!relation.ok) return relation;
    if (!relation.value.isMany) return err(countOfOne(path.table, path.rest));
    const key = path.table.keyPlaces.map((place) => this.input(path, place, uses));
    const index = this.counts.push({ key, relation: relation.value, where }) - 1;
    uses.counts.add(index);
    return ok({ type: 'int', evaluate: (row) => row.count(index) });
  }

  private operation(operation: WrittenOperation, zone: LocalTime, uses: Uses): Compiled {
    const { operator, operands, setting } = operation;
    const terms: Term[] = [];
    for (const operand of operands) {
      const term = this.term(operand, uses);
      if (!term.ok) return term;
      terms.push(term.value);
    }
    // As in a `where`, constant text is read as the type that it is compared with.
    for (const [i, term] of signatures[operator] === signatures.eq ? terms.entries() : []) {
      const { type } = terms[1 - i] as Term;
      if (term.type !== 'text' || term.constant === undefined || !isSpelled(type)) continue;
      const read = this.castConstant(term, type, uses);
      if (!read.ok) return read;
      terms[i] = read.value;
    }
    const types = terms.map(({ type }) => type);
    const type = signatures[operator].result(types, setting);
    if (type === undefined) return err(wrongOperands(this.table, uses.name, operator, clip(types.join(', '))));
    const [first] = terms;
    if (operator === 'cast' && first?.constant !== undefined) return this.castConstant(first, type as ColumnType, uses);
    return ok({ type, evaluate: evaluatorOf(operation, terms, type, zone) });
  }

  private castConstant({ constant = null, type: from }: Term, type: ColumnType, { name }: Uses): Compiled {
    const value = castValue(constant, type);
    if (value === null && constant !== null) return err(wrongConstant(this.table, name, type, from));
    return ok(constantTerm(value, type));
  }
}

export function compileProgram(state: Tables, table: QueryTable, computed: Computed): Result<Program, KernelError> {
  const compiler = new Compiler(state, table, computed);
  const columns: ComputedColumn[] = [];
  for (const name of Object.keys(computed)) {
    const column = compiler.column(name);
    if (!column.ok) return column;
    columns.push(column.value);
  }
  return ok({ table, columns, inputs: compiler.inputs, counts: compiler.counts });
}
