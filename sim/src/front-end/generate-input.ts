import { randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { TableDefinition } from '@kimberlite/client/internal';
import type { z } from '@kimberlite/functions';
import type * as FastCheck from 'fast-check';
import type { InputSources } from '../custom/run-functions.ts';
import { randomUuid } from '../random.ts';

// Generates inputs for an application's functions. Random text would never name an existing row, so most values come
// from the tables: from a column with the field's name, or else from a key. The rest come from small sets, so that
// calls collide. The caller checks each input against the schema.

type Schema = z.core.$ZodType;

/** The members of zod's checks that limit a value. */
interface Check {
  readonly check?: string;
  readonly value?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly length?: number;
  readonly format?: string;
  readonly pattern?: RegExp;
}

/** The nesting depth at which generated values stop growing, so that a recursive schema ends. */
const depthMax = 6;
const dayMs = 86_400_000;

function checksOf({ _zod: { def } }: Schema): readonly Check[] {
  return [def, ...(def.checks ?? []).map(({ _zod }) => _zod.def)] as readonly Check[];
}

/** Generates the inputs of functions from their schemas. */
export class InputGenerator {
  private readonly fc: typeof FastCheck;
  private readonly tables: readonly TableDefinition[];
  private readonly sources: InputSources;

  constructor(fc: typeof FastCheck, tables: readonly TableDefinition[], sources: InputSources) {
    this.fc = fc;
    this.tables = tables;
    this.sources = sources;
  }

  /** `field` is the name of the member that holds the value. */
  value(schema: Schema, field = '', depth = 0): unknown {
    const { random } = this.sources;
    const { def } = (schema as z.core.$ZodTypes)._zod;
    const inner = (of: Schema, name = field): unknown =>
      depth > 2 * depthMax ? undefined : this.value(of, name, depth + 1);
    const many = <T>(item: () => T): T[] => Array.from({ length: this.length(schema, depth) }, item);
    switch (def.type) {
      case 'string':
        return this.stored(field, 'string') ?? this.text(schema);
      case 'number':
        return this.stored(field, 'number') ?? this.number(schema);
      case 'bigint':
        return BigInt(Math.round(Number(this.stored(field, 'number') ?? this.number(schema))));
      case 'boolean':
        return randomChance(random, 0.5);
      case 'date':
        return this.date();
      case 'enum':
      case 'literal':
      case 'null':
        return randomPick(random, [...(schema._zod.values ?? [null])]);
      case 'object':
        return Object.fromEntries(Object.entries(def.shape).map(([name, member]) => [name, inner(member, name)]));
      case 'array':
        return many(() => inner(def.element));
      case 'set':
        return new Set(many(() => inner(def.valueType)));
      case 'tuple':
        return def.items.map((item) => inner(item));
      case 'map':
        return new Map(many(() => [inner(def.keyType), inner(def.valueType)]));
      case 'record': {
        const keys = [...(def.keyType._zod.values ?? many(() => inner(def.keyType)))];
        return Object.fromEntries(keys.map((key) => [key, inner(def.valueType, '')]));
      }
      case 'union':
        return inner(randomPick(random, def.options));
      case 'intersection':
        return { ...(inner(def.left) as object), ...(inner(def.right) as object) };
      case 'optional':
      case 'default':
      case 'prefault':
        return depth > depthMax || randomChance(random, 0.25) ? undefined : inner(def.innerType);
      case 'nullable':
        return depth > depthMax || randomChance(random, 0.25) ? null : inner(def.innerType);
      case 'readonly':
      case 'nonoptional':
      case 'catch':
        return inner(def.innerType);
      case 'pipe':
        return inner(def.in._zod.def.type === 'transform' ? def.out : def.in);
      case 'lazy':
        return inner(def.getter());
      // Assume that a custom schema means `Uint8Array`. It is the only class that an input can hold and that has no zod
      // type of its own.
      case 'custom':
        return Uint8Array.from(many(() => randomInt(random, 0, 255)));
      case 'any':
      case 'unknown':
        return randomChance(random, 0.5) ? this.text(schema) : this.number(schema);
      default:
        return undefined;
    }
  }

  /**
   * Picks a value for the field from the tables' current rows. Returns undefined if there is none, and sometimes at
   * random, so that the caller generates a new value.
   */
  private stored(field: string, type: 'string' | 'number'): unknown {
    const { random, rowsOf } = this.sources;
    const named = this.tables.filter(({ columns }) => Object.hasOwn(columns, field)).map(({ name }) => [name, field]);
    const keys = this.tables.flatMap(({ name, primaryKey }) => primaryKey.map((column) => [name, column]));
    if (keys.length === 0 || !randomChance(random, named.length > 0 ? 0.85 : type === 'string' ? 0.7 : 0.5))
      return undefined;
    const columns = (named.length > 0 ? named : keys)
      .map(([table = '', column = '']) => rowsOf(table).map((row) => row[column]))
      .filter((values) => typeof values[0] === type);
    if (columns.length === 0) return undefined;
    const values = randomPick(random, columns);
    // The last rows are often the newest, which a client is the most likely to name.
    return randomPick(random, randomChance(random, 0.5) ? values.slice(-5) : values) ?? undefined;
  }

  private length(schema: Schema, depth: number): number {
    let [min, max] = [0, Number.POSITIVE_INFINITY];
    for (const { minimum, maximum, length } of checksOf(schema))
      [min, max] = [length ?? minimum ?? min, length ?? maximum ?? max];
    const drawn = depth > depthMax ? 0 : randomPick(this.sources.random, [0, 1, 1, 1, 2, 2, 3]);
    return Math.min(min + drawn, max);
  }

  private number(schema: Schema): number {
    const { random } = this.sources;
    const checks = checksOf(schema);
    const limit = (name: string): number | undefined => {
      const found = checks.findLast(({ check }) => check === name);
      return found && Number(found.value);
    };
    const [min, max, step = 1] = [limit('greater_than'), limit('less_than'), limit('multiple_of')];
    const size = step * randomInt(random, 0, randomPick(random, [3, 3, 10, 10, 100, 10_000]));
    if (min === undefined)
      return max !== undefined && max <= 0 ? max - size : randomChance(random, 0.05) ? -1 - size : size;
    if (max !== undefined && min + size > max) return min + (max - min) * randomPick(random, [0.5, 1]);
    return min + size;
  }

  private date(): Date {
    return new Date(Date.now() + randomPick(this.sources.random, [-dayMs, -1_000, 0, 1_000, dayMs]));
  }

  private text(schema: Schema): string {
    const { random, users } = this.sources;
    const word = randomPick(random, ['a', 'b', 'c', ...users]);
    const { format, pattern } = checksOf(schema).find((check) => check.format !== undefined) ?? {};
    if (format === 'email') return `${word}@example.com`;
    if (format === 'url') return `https://example.com/${word}`;
    if (format === 'datetime') return this.date().toISOString();
    if (format === 'date') return this.date().toISOString().slice(0, 10);
    if (format === 'uuid' || format === 'guid') return randomUuid(random);
    if (pattern !== undefined) {
      const seed = randomInt(random, 0, 15);
      return this.fc.sample(this.fc.stringMatching(pattern), { seed, numRuns: 1 })[0] ?? word;
    }
    const min = this.length(schema, depthMax + 1);
    return word.padEnd(min, 'x');
  }
}
