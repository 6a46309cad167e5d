import type { Database } from '@kimberlite/client';
import { toJson } from '@kimberlite/wire';
import { show } from '../golden/golden-text.ts';
import type { Fixtures } from './fixtures.ts';
import { libraryQueries } from './library.ts';

// What the recording of moves and their test share.

/** The tenants, by how far their moves had come. */
export const moving = { partlyCopied: 1, toAbort: 2, behind: 3, released: 4, moved: 5 } as const;

export const sides = ['source', 'target'] as const;
export type Side = (typeof sides)[number];

export const clusterIdOf = ({ clusterId }: Fixtures, side: Side): string =>
  `${clusterId.slice(0, -1)}${sides.indexOf(side) + 1}`;

/** A tenant's rows with their versions, and the answers of its indexes. */
export async function readTenant(db: Database, tenantId: number): Promise<string> {
  const queries = [{ tenantId, table: 'articles', select: ['id', 'title', '$version'] }, ...libraryQueries(tenantId)];
  const answers = await Promise.all(queries.map((query) => db.query(query)));
  return show(toJson(answers.map(({ rows }) => rows)));
}
