import { protocolVersion } from '@kimberlite/base';
import { packedEnd, packedValue } from '@kimberlite/language/packed';
import { PackedWhere, type WhereShape } from '@kimberlite/language/queries';
import { close, currentRoots, freeSlab, openRecord, parseGuard, type Step } from '@kimberlite/language/shapes';
import { checkWhere } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';
import { type ArgumentRules, packValue } from './field-packer.ts';

/** The converted `where` that all guards with the same columns and operators share, without their operands. */
interface GuardForm {
  readonly shape: WhereShape;
  /** For each operand of the shape, its index among the handler's operands. SQL's null rules add nulls. */
  readonly sources: readonly (number | null)[];
}

const comparisons: readonly string[] = ['gte', 'gt', 'lte', 'lt', 'eq', 'ne'];
/** Longer guards are rare, and would fill the cache of forms. */
const conditionsMax = 16;

let packers = 0;

/**
 * Parses the `where` of a handler's increments. Most only compare columns with non-null scalars, so their conversion
 * and validity do not depend on the operands. Each such form is converted and validated once, with the operands'
 * indexes as placeholders.
 */
export class GuardPacker {
  /**
   * The key under which this packer's forms start in the shared cache. It is a string so that a form can be written as
   * JSON, and the `#` keeps it apart from table names.
   */
  private readonly root = `#${++packers}`;
  private readonly table: string;
  private readonly rules: ArgumentRules;

  constructor(table: string, rules: ArgumentRules) {
    this.table = table;
    this.rules = rules;
  }

  /** Null means that the call needs the full validation, which words any error. */
  pack(given: unknown): PackedWhere | null {
    const operands: unknown[] = [];
    const step = walk(currentRoots().guards.to(this.root), given, operands, false);
    const form = step && ((step.known ??= this.formOf(step)) as GuardForm | false);
    if (!form) return this.convert(given);
    const slab = freeSlab();
    const from = slab.length;
    for (const source of form.sources) if (!packValue(slab, source === null ? null : operands[source])) return null;
    return new PackedWhere(form.shape, slab.bytes, slab.data, from);
  }

  private convert(given: unknown): PackedWhere | null {
    const where = checkWhere(this.rules.guard(given), protocolVersion, undefined);
    return where.ok ? parseGuard(this.table, where.value) : null;
  }

  private formOf(step: Step): GuardForm | false {
    let where: PackedWhere | null;
    try {
      where = this.convert(JSON.parse(step.json())[this.root]);
    } catch {
      // The operands were replaced by their indexes, and a typed table refuses a number for a timestamp. Such a guard
      // takes the full validation.
      return false;
    }
    if (where === null || where.shape.arities === null) return false;
    const sources: (number | null)[] = [];
    // Each comparison has one operand.
    for (let at = where.from; sources.length < where.shape.arities.length; at = packedEnd(where.data, at))
      sources.push(packedValue(where, at) as number | null);
    return { shape: where.shape, sources };
  }
}

/** Collects the operands of a guard or of one column's operators. Null if it is not of the usual kind. */
function walk(from: Step, given: unknown, operands: unknown[], areOperators: boolean): Step | null {
  const names = isRecord(given) ? Object.keys(given) : [];
  if (names.length === 0 || names.length > conditionsMax) return null;
  let step: Step | null = from.to(openRecord);
  for (const name of names) {
    if (step === null || (areOperators && !comparisons.includes(name))) return null;
    const value: unknown = Reflect.get(given as object, name);
    if (typeof value !== 'object') step = step.to(name).to(operands.push(value) - 1);
    else step = areOperators ? null : walk(step.to(name), value, operands, true);
  }
  return step?.to(close) ?? null;
}
