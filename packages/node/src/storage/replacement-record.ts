import type { Logger } from '@kimberlite/host';
import type { StatusWarning } from '@kimberlite/wire';
import { z } from 'zod';
import { SavedFile } from '../platform/saved-file.ts';

/** Milliseconds since 1970, within the range of a `Date`. */
export const timeMs = z.number().int().nonnegative().max(8.64e15);

/** The mark of a cluster that a restore has replaced: the id of the new cluster, and the time of the restore. */
export const replacement = z.object({ by: z.string().regex(/^[0-9a-f]{32}$/), atMs: timeMs });
export type Replacement = z.infer<typeof replacement>;

/** The file in which a node's data directory keeps that mark. */
export const replacementFile = 'replaced.json';

export const describeReplacement = ({ by, atMs }: Replacement): string =>
  `a restore replaced this cluster with cluster ${by} at ${new Date(atMs).toISOString()}, so writes to this one are ` +
  'missing there, and timers may run twice. Stop its nodes and archivers. If the restore was a mistake, run ' +
  '`kimberlite cluster up --revive`.';

/** `location` is the archive below which the bucket has the mark. */
const saved = replacement.extend({ cluster: z.string(), location: z.string() });

export interface ReplacementRecordOptions {
  /** Null for a node in memory. */
  readonly directory: string | null;
  readonly cluster: string;
  readonly logger: Logger;
}

/**
 * Whether a restore has replaced this node's cluster. An archiver reports that, or the restore writes the file while the
 * node is stopped. The node keeps serving, so that a mark which was set by mistake causes no outage.
 */
export class ReplacementRecord {
  private mark: z.infer<typeof saved> | null;
  private readonly options: ReplacementRecordOptions;
  private readonly file: SavedFile;

  constructor(options: ReplacementRecordOptions) {
    const { directory, cluster, logger } = options;
    this.options = options;
    const contents = () => this.mark;
    this.file = new SavedFile({
      directory,
      name: replacementFile,
      what: "the cluster's replacement",
      contents,
      logger,
    });
    const { data } = saved.safeParse(this.file.read());
    this.mark = data?.cluster === cluster ? data : null;
  }

  /** Records what an archiver has found below `location`. An archiver of another location cannot lift the mark. */
  note(location: string, found: Replacement | null): void {
    const { mark } = this;
    if (found === null ? mark?.location !== location : found.by === mark?.by) return;
    this.mark = found && { cluster: this.options.cluster, location, ...found };
    this.file.save();
    if (found === null) this.options.logger.write('info', 'this cluster is no longer marked as replaced', {});
    this.log();
  }

  warning(): StatusWarning | null {
    return this.mark && { code: 'cluster-replaced', message: describeReplacement(this.mark) };
  }

  close(): Promise<void> {
    return this.file.close();
  }

  /** Logs the mark, if there is one. */
  log(): void {
    if (this.mark === null) return;
    const fields = { alert: 'ClusterReplaced', reason: describeReplacement(this.mark) };
    this.options.logger.write('error', 'a restore has replaced this cluster', fields);
  }
}
