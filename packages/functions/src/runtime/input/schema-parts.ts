import { isRecord } from '@kimberlite/kernel';
import type { z } from 'zod';

export type Internals = z.core.$ZodTypeInternals;

/** Parts of a schema that are searched. A recursive schema may create new parts without end. */
const partsMax = 2_000;

const internalsOf = (value: unknown): Internals | undefined => (value as Partial<z.core.$ZodType> | null)?._zod;

function partsOf(internals: Internals): unknown[] {
  const { def } = internals;
  if (def.type === 'lazy') return [Reflect.get(internals, 'innerType')];
  // Skip `defaultValue`, because reading it would call the application's function for the default.
  const members: unknown[] = Object.keys(def).flatMap((name) =>
    name === 'defaultValue' ? [] : Reflect.get(def, name),
  );
  return members.flatMap((member) => (isRecord(member) ? Object.values(member) : member));
}

export function wrapParse(internals: Internals, wrap: (parse: Internals['parse']) => Internals['parse']): void {
  let { parse } = internals;
  const wrapped = wrap((payload, context) => {
    const result = parse(payload, context);
    // zod replaces a collection's `parse` at its first use. Adopt the replacement, and put the wrapper back.
    if (internals.parse !== wrapped) [parse, internals.parse] = [internals.parse, wrapped];
    return result;
  });
  // Replace `run` only if it is `parse` itself. A schema with checks has its own `run`, which calls the wrapper.
  if (internals.run === parse) internals.run = wrapped;
  internals.parse = wrapped;
}

/** Returns a function that applies `adapt` to each part of a schema, once. */
export function schemaAdapter(adapt: (internals: Internals) => void): (schema: z.ZodType) => void {
  const searched = new WeakSet<object>();
  const adapted = new WeakSet<Internals>();
  return (schema) => {
    if (searched.has(schema)) return;
    const found = new Set([internalsOf(schema)]);
    for (const internals of found) {
      if (internals?.def === undefined) continue;
      if (!adapted.has(internals)) adapt(internals);
      adapted.add(internals);
      if (found.size < partsMax) for (const part of partsOf(internals)) found.add(internalsOf(part));
    }
    searched.add(schema);
  };
}
