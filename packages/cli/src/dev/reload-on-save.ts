import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Reloaded } from '@kimberlite/node';

/** Files are polled, because change notifications lose a file that an editor replaces, and miss mounted directories. */
const pollMs = 100;

function stampOf(file: string): { readonly text: string; readonly changedMs: number } {
  try {
    const { ino, size, ctimeMs } = statSync(file);
    return { text: `${ino} ${size} ${ctimeMs}`, changedMs: ctimeMs };
  } catch {
    return { text: 'missing', changedMs: 0 };
  }
}

export interface ReloadOptions {
  /** The module's files. */
  readonly files: readonly string[];
  /** A time before the files were read, as a `Date.now()` value. */
  readonly readMs: number;
  /** Reloads the running nodes, and returns the result of each. */
  readonly reload: () => Promise<readonly Reloaded[]>;
  readonly report: (results: readonly Reloaded[]) => void;
  readonly hasEnded: () => boolean;
}

/** Reloads after each change of the module's files, once they have stayed the same for one poll. */
export async function reloadOnSave({ files, readMs, reload, report, hasEnded }: ReloadOptions): Promise<void> {
  const stamps = (): Map<string, string> => new Map(files.map((file) => [file, stampOf(file).text]));
  const differ = (a: Map<string, string>, b: Map<string, string>): boolean =>
    files.some((file) => a.get(file) !== b.get(file));
  /**
   * The first stamp of a newly watched file. If the file was saved after it was read at `sinceMs`, the stamp forces
   * another reload.
   */
  const stampUnwatched = (file: string, sinceMs: number): string => {
    const { text, changedMs } = stampOf(file);
    return changedMs >= sinceMs ? 'changed' : text;
  };
  let loaded = new Map(files.map((file) => [file, stampUnwatched(file, readMs)]));
  let previous = loaded;
  while (!hasEnded()) {
    const current = stamps();
    if (differ(current, loaded) && !differ(current, previous)) {
      const startMs = Date.now();
      const results = await reload();
      if (results.length > 0) {
        files = [...new Set(results.flatMap((result) => result.files))];
        loaded = new Map(files.map((file) => [file, current.get(file) ?? stampUnwatched(file, startMs)]));
        if (!hasEnded()) report(results);
      }
    }
    previous = current;
    await sleep(pollMs, undefined, { ref: false });
  }
}
