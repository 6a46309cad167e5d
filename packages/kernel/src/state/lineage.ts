import { isNatural } from '@kimberlite/base';
import type { Plain } from '@kimberlite/language/packed';
import { boundedGaps, type Gap, isClusterOrNull, readGaps } from './position-gaps.ts';
import type { KernelState, TenantState } from './state.ts';

/**
 * The restores and moves in a tenant's history. Only a tenant that came from another cluster stores a lineage; for
 * other tenants it follows from this cluster's restores.
 */
export interface Lineage {
  /** The ranges of positions that restores and moves have skipped, ascending. */
  readonly gaps: readonly Gap[];
  /** The cluster that the latest of the restores created, if any. The tenant's cursors are bound to it. */
  readonly cursorCluster: string | null;
  /**
   * The position at which the tenant arrived in this cluster, or null until then. This cluster's restores affect the
   * tenant only after that position.
   */
  readonly arrived: number | null;
}

const unbroken: Lineage = { gaps: [], cursorCluster: null, arrived: null };

/**
 * A tenant's complete lineage: the stored one, if any, combined with this cluster's restores. A move sends it to the
 * target cluster.
 */
export function lineageOf({ restored }: Pick<KernelState, 'restored'>, tenant: TenantState | undefined): Lineage {
  const own = tenant?.lineage ?? null;
  if (own === null)
    return restored === null ? unbroken : { gaps: restored.gaps, cursorCluster: restored.cluster, arrived: null };
  const { arrived } = own;
  if (arrived === null || restored === null) return own;
  // Take only the part of each gap after the tenant's arrival. A gap can begin earlier if `boundedGaps` merged it from
  // several.
  const later = restored.gaps.flatMap(([last, next]): Gap[] =>
    next > arrived ? [[Math.max(last, arrived), next]] : [],
  );
  const cursorCluster = later.length > 0 || restored.isPending ? restored.cluster : own.cursorCluster;
  return { gaps: boundedGaps([...own.gaps, ...later]), cursorCluster, arrived: null };
}

export const lineagePlain = ({ gaps, cursorCluster, arrived }: Lineage): Plain => [cursorCluster, arrived, ...gaps];

/** The inverse of `lineagePlain`. Undefined if the value is malformed. */
export function readLineage(value: Plain | undefined): Lineage | undefined {
  if (!Array.isArray(value)) return undefined;
  const [cursorCluster, arrived, ...pairs] = value as readonly Plain[];
  if (!isClusterOrNull(cursorCluster) || !(arrived === null || isNatural(arrived))) return undefined;
  const gaps = readGaps(pairs, arrived ?? Number.MAX_SAFE_INTEGER);
  return gaps && { gaps, cursorCluster, arrived };
}
