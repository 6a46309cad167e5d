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
  /**
   * For each operand of the converted `where`, its index among the handler's operands. Null stands for a null operand
   * that the conversion added to follow SQL's rules for null.
   */
  readonly sources: readonly (number | null)[];
}

const comparisons: readonly string[] = ['gte', 'gt', 'lte', 'lt', 'eq', 'ne'];
/** The most conditions in a `where` whose form is cached. Longer ones are rare, and would fill the cache. */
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

  /**
   * Packs a `where`, or returns null if this fast path cannot. The caller then runs the full validation, which produces
   * any error message.
   */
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
      // The conversion can fail merely because the operands were replaced by their indexes: a typed table refuses a
      // number for a timestamp, for example. Such a `where` is converted again for each call.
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

/**
 * Collects the operands of a `where`, or of one column's operators, and returns its place in the cache of forms. Null
 * unless it only compares columns with non-null scalars.
 */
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
