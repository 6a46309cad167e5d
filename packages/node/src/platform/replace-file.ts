import { type FileHandle, open, rename, rm } from 'node:fs/promises';

export interface Replacement {
  /** The method that makes the content durable before the rename. */
  readonly flush: 'sync' | 'datasync';
  /** Where the content is written first, in the same directory. The default appends `.new` to the path. */
  readonly temporary?: string;
}

/**
 * Creates or replaces a file that only its owner can read, without blocking the thread. The file gets its name once
 * `fill` has written all of it. Until the caller syncs the directory, a power cut can bring back the previous file.
 */
export async function replacePrivateFile(
  path: string,
  fill: (file: FileHandle) => Promise<void>,
  { flush, temporary = `${path}.new` }: Replacement,
): Promise<void> {
  const file = await open(temporary, 'w', 0o600);
  try {
    await fill(file);
    await file[flush]();
  } catch (error) {
    // The disk may be full, so free the space. The first error is the one to report.
    await rm(temporary).catch(() => {});
    throw error;
  } finally {
    await file.close();
  }
  await rename(temporary, path);
}
