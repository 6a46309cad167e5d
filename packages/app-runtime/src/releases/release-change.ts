import { editionHas } from '@kimberlite/functions/runtime';
import type { LoadedFunctions } from '../functions/load-functions.ts';
import type { FunctionSource } from '../functions/node-functions.ts';
import type { ReleaseChange } from './release-format.ts';
import { encodeSchemaExports } from './schema-exports.ts';

/**
 * Encodes a module's schema, or an empty one if that fails. A module from the node's configuration was never checked by
 * a deploy, so its exports may not be serializable.
 */
function schemaOf({ exports }: LoadedFunctions): string {
  try {
    return encodeSchemaExports(exports);
  } catch {
    return encodeSchemaExports({});
  }
}

export const describeChange = (outgoing: LoadedFunctions | null, incoming: FunctionSource): ReleaseChange => ({
  outgoingSchema: outgoing && schemaOf(outgoing),
  isGuarded: {
    outgoing: editionHas(outgoing?.functions ?? {}, 'guarded-deploys'),
    incoming: editionHas(incoming.functions ?? {}, 'guarded-deploys'),
  },
});
