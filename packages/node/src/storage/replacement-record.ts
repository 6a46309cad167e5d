import type { Logger } from '@kimberlite/host';
import type { StatusWarning } from '@kimberlite/wire';
import { z } from 'zod';
import { describeReplacement, type Replacement, replacement, replacementFile } from '../backup/protocol.ts';
import { SavedFile } from '../platform/saved-file.ts';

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
