import { closeSync, lstatSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fail, reportOf, syncPath } from '@kimberlite/tooling';

export interface NewFile<Text = string> {
  readonly name: string;
  readonly text: Text;
  /** Makes the file readable only by its owner. */
  readonly isSecret: boolean;
}

/** Whether anything exists at the path. Unlike `existsSync`, this counts a dangling symbolic link. */
function isTaken(path: string): boolean {
  try {
    lstatSync(path);
    return true;
  } catch {
    return false;
  }
}

export function refuseExisting(directory: string, names: readonly string[]): void {
  const taken = names.filter((name) => isTaken(join(directory, name)));
  if (taken.length === 0) return;
  const message = `Refusing to overwrite what already exists in ${directory}: ${taken.join(', ')}.`;
  throw fail('FileExists', message, 'Nothing was written. Choose another --out.');
}

/** Creates all of the files or, after an error, none. Never overwrites. Returns their paths. */
export function writeNewFiles(directory: string, files: readonly NewFile<string | Uint8Array>[]): readonly string[] {
  refuseExisting(
    directory,
    files.map(({ name }) => name),
  );
  const created: string[] = [];
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    for (const file of files) {
      const path = join(directory, file.name);
      const fd = openSync(path, 'wx', file.isSecret ? 0o600 : 0o644);
      created.push(path);
      try {
        writeFileSync(fd, file.text);
      } finally {
        closeSync(fd);
      }
    }
    for (const path of [...created, directory]) syncPath(path);
    return created;
  } catch (error) {
    for (const path of created) rmSync(path, { force: true });
    const message = `Cannot write to ${directory}: ${reportOf(error).message}.`;
    throw fail('CannotWrite', message, 'No file was kept. Choose a writable directory with free space.');
  }
}
