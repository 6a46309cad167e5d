import type { Logger, ScrubPositions } from '@kimberlite/host';
import { parseScrubPosition, type ScrubPosition } from '@kimberlite/log';
import { SavedFile } from '../platform/saved-file.ts';

/**
 * How often the scrubber's position is saved, which bounds the scrubbing that is repeated after a crash. Each save
 * costs a sync.
 */
const saveIntervalMs = 30_000;

/** Keeps the scrub's position in the data directory, so that restarts do not keep it from reaching the last files. */
export class ScrubPositionFile implements ScrubPositions {
  private readonly file: SavedFile;
  private position: ScrubPosition | null;
  /** Set while the file is out of date. */
  private timer: NodeJS.Timeout | undefined;

  /** `directory` is null for a node in memory. */
  constructor(directory: string | null, logger: Logger) {
    const contents = (): unknown => this.position;
    this.file = new SavedFile({ directory, name: 'scrub.json', what: "the scrub's position", contents, logger });
    this.position = parseScrubPosition(this.file.read());
  }

  load(): ScrubPosition | null {
    return this.position;
  }

  save(position: ScrubPosition | null): void {
    if (JSON.stringify(position) === JSON.stringify(this.position)) return;
    this.position = position;
    this.timer ??= setTimeout(() => this.flush(), saveIntervalMs).unref();
  }

  close(): Promise<void> {
    this.flush();
    return this.file.close();
  }

  private flush(): void {
    if (this.timer === undefined) return;
    clearTimeout(this.timer);
    this.timer = undefined;
    this.file.save();
  }
}
