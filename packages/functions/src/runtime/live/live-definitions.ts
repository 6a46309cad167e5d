import { findTenant, type KernelState, namedKey } from '@kimberlite/kernel';

/** The objects that define a table or a projection. They are compared by identity to detect a change. */
type Definition = readonly unknown[];

/**
 * Caches the definitions of each state, because every round checks every live call, and most of them read the same few
 * tables.
 */
const known = new WeakMap<KernelState, Map<string, Definition>>();

/**
 * Returns the schema objects on which reads of `name` depend. If one changes, results may differ although no row has
 * changed. Indexes are included, because they can decide whether a full page has a cursor or whether a text search
 * fails. A system table has no change log, so it depends on the position, which every command changes.
 */
function definitionOf(state: KernelState, tenantId: number, name: string, key: string): Definition {
  if (name.startsWith('$')) return [state.position];
  const table = state.tables.get(key);
  if (table !== undefined) {
    const indexes = table.indexes.map((each) => {
      const index = state.indexes.get(each);
      return index?.search ? [index.created, index.filled === null, index.problem] : each;
    });
    return [table.columns, table.references, table.referrers.join(), indexes.join()];
  }
  return [state.projections.get(key)?.created, findTenant(state, tenantId)?.created];
}

/** The schemas of the tables and projections that a run has read, kept to detect a later change. */
export class Definitions {
  private readonly tenantId: number;
  private readonly read: readonly { readonly name: string; readonly key: string; readonly definition: Definition }[];

  constructor(state: KernelState, tenantId: number, names: readonly string[]) {
    this.tenantId = tenantId;
    this.read = names.map((name) => {
      const key = namedKey(tenantId, name);
      return { name, key, definition: this.lookUp(state, name, key) };
    });
  }

  differIn(state: KernelState): boolean {
    return this.read.some(({ name, key, definition }) =>
      this.lookUp(state, name, key).some((part, i) => part !== definition[i]),
    );
  }

  private lookUp(state: KernelState, name: string, key: string): Definition {
    let definitions = known.get(state);
    if (definitions === undefined) known.set(state, (definitions = new Map()));
    let definition = definitions.get(key);
    if (definition === undefined) definitions.set(key, (definition = definitionOf(state, this.tenantId, name, key)));
    return definition;
  }
}
