import { parseIsoTime } from '@kimberlite/client/internal';
import { schemaAdapter, wrapParse } from './schema-parts.ts';

// `z.coerce.date()` makes a new Date, which lacks the microseconds of its input. The schema may come from the
// application's own copy of zod, so each instance is adapted. Restoring the microseconds after the whole parse would be
// wrong, because it would undo a transform that rounds a date on purpose.

/** Makes each `z.coerce.date()` in the schema keep microseconds. */
export const adaptCoercedDates = schemaAdapter((internals) => {
  if (internals.def.type !== 'date' || !Reflect.get(internals.def, 'coerce')) return;
  wrapParse(internals, (parse) => (payload, context) => {
    const given = typeof payload.value === 'string' ? parseIsoTime(payload.value) : payload.value;
    const result = parse(payload, context);
    if (given instanceof Date) payload.value = given;
    return result;
  });
});
