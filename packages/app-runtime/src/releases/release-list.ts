import type { ReleaseList, ReleaseSummary } from '@kimberlite/wire';
import { type Head, type ReadChunk, readManifest, shortId } from './release-format.ts';

/** Describes the kept releases for the dashboard. The pending one may not have its manifest yet. */
export async function listReleases({ kept, earlier, pending, withdrawn }: Head, read: ReadChunk): Promise<ReleaseList> {
  const releases: ReleaseSummary[] = [];
  for (const id of kept) {
    const { entry, files } = await readManifest(id, read);
    const siteFiles = files.filter(({ path }) => path.startsWith('site/')).length;
    releases.push({
      id: shortId(id),
      state: id === kept[0] ? 'in force' : id === earlier[0] ? 'previous' : 'kept',
      entry,
      codeFiles: files.length - siteFiles,
      siteFiles,
      withdrawn: withdrawn?.[id] ?? null,
    });
  }
  return { releases, pending: pending && shortId(pending), allowsDeploys: true };
}
