import type { z } from 'zod';
import { type Internals, schemaAdapter, wrapParse } from './schema-parts.ts';

// Limits the validation issues that zod collects: a megabyte-long list of `{}` can produce millions. A collection with
// one issue is invalid whatever follows, so dropping its further issues does not change which inputs are valid.

/** Issues that the unfinished collections of one input hold together. */
const issuesMax = 5_000;
const collections = ['array', 'map', 'record', 'set', 'tuple'];

/**
 * The count of issues in one parse. It is passed in zod's parse context, so the limit does not apply when a handler
 * uses the same schema itself.
 */
export interface IssueBudget {
  held: number;
  isExceeded: boolean;
}

type Issue = z.core.$ZodRawIssue | z.core.$ZodIssue;

function weightOf(issue: Issue): number {
  const nested = (issue.code === 'invalid_union' ? issue.errors.flat() : []) as readonly Issue[];
  return nested.reduce((sum, each) => sum + weightOf(each), 1);
}

/**
 * Whether zod may still withdraw the issue. An intersection can do that with an issue about the collection's own keys.
 */
const isProvisional = ({ code, path = [] }: Issue): boolean =>
  (code === 'invalid_key' && path.length === 1) || (code === 'unrecognized_keys' && path.length === 0);

function adapt(internals: Internals): void {
  const { def } = internals;
  if (!collections.includes(def.type) && Reflect.get(def, 'catchall') === undefined) return;
  wrapParse(internals, (parse) => (payload, context) => {
    const { budget } = (context ?? {}) as { readonly budget?: IssueBudget };
    if (budget === undefined) return parse(payload, context);
    const { issues, value } = payload;
    const { held } = budget;
    // Give zod a copy of the list, so that emptying it can end zod's loop once the budget is used up.
    const items = def.type === 'array' && Array.isArray(value) ? (payload.value = [...value]) : [];
    let isFull = false;
    issues.push = (...added) => {
      for (const issue of added) {
        if (isFull) break;
        issues[issues.length] = issue;
        if (isProvisional(issue) || (budget.held += weightOf(issue)) <= issuesMax) continue;
        // Mark the issue as fatal, so that no refinement runs on the items that were never checked.
        Object.assign(issue, { continue: false });
        isFull = budget.isExceeded = true;
        items.length = 0;
      }
      return issues.length;
    };
    const result = parse(payload, context);
    Reflect.deleteProperty(issues, 'push');
    budget.held = held;
    return result;
  });
}

/** Makes the schema's collections keep to the `budget` of a parse. */
export const adaptCollections = schemaAdapter(adapt);
