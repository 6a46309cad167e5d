import { renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { syncPath } from './sync-path.ts';

export interface AtomicWrite {
  /**
   * What a power cut after the call can leave. With `none`, an incomplete file. With `file`, the old or the new
   * content. With `file-and-directory`, only the new content.
   */
  readonly sync: 'none' | 'file' | 'file-and-directory';
  readonly mode?: number;
  /** Where the content is written first, in the same directory. The default appends `.new` to the path. */
  readonly temporary?: string;
}

/** Creates or replaces a file by a rename, so that no reader sees a part of it, even if this process is killed. */
export function writeAtomically(path: string, content: string | Uint8Array, options: AtomicWrite): void {
  const { sync, mode = 0o666, temporary = `${path}.new` } = options;
  writeFileSync(temporary, content, { mode, flush: sync !== 'none' });
  renameSync(temporary, path);
  if (sync === 'file-and-directory') syncPath(dirname(path));
}
