import { parseIsoTime } from '@kimberlite/client/internal';
import { isRecord } from '@kimberlite/kernel';
import type { z } from 'zod';

// `z.coerce.date()` makes a new Date, which lacks the microseconds of its input. The schema may come from the application's own
// copy of zod, so each instance is adapted. Repairing the output instead would also undo a transform that rounds on purpose.

type Internals = z.core.$ZodTypeInternals;

/** Parts of a schema that are searched. A recursive schema may create new parts without end. */
const partsMax = 2_000;
const searched = new WeakSet<object>();
const adapted = new WeakSet<Internals>();

function adapt(internals: Internals): void {
  const { parse, run } = internals;
  internals.parse = (payload, context) => {
    const given = typeof payload.value === 'string' ? parseIsoTime(payload.value) : payload.value;
    const result = parse(payload, context);
    if (given instanceof Date) payload.value = given;
    return result;
  };
  // A schema with checks has a `run` of its own, which calls `parse`.
  if (run === parse) internals.run = internals.parse;
  adapted.add(internals);
}

const internalsOf = (value: unknown): Internals | undefined => (value as Partial<z.core.$ZodType> | null)?._zod;

function partsOf(internals: Internals): unknown[] {
  const { def } = internals;
  if (def.type === 'lazy') return [Reflect.get(internals, 'innerType')];
  // Reading a default would call the application's function for it.
  const members: unknown[] = Object.keys(def).flatMap((name) =>
    name === 'defaultValue' ? [] : Reflect.get(def, name),
  );
  return members.flatMap((member) => (isRecord(member) ? Object.values(member) : member));
}

/** Makes each `z.coerce.date()` in the schema keep microseconds. */
export function adaptCoercedDates(schema: z.ZodType): void {
  if (searched.has(schema)) return;
  const found = new Set([internalsOf(schema)]);
  for (const internals of found) {
    if (internals?.def === undefined) continue;
    if (internals.def.type === 'date' && Reflect.get(internals.def, 'coerce') && !adapted.has(internals))
      adapt(internals);
    if (found.size < partsMax) for (const part of partsOf(internals)) found.add(internalsOf(part));
  }
  searched.add(schema);
}
