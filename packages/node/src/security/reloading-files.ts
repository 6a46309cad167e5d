import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { err, type Result } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { StartError } from '@kimberlite/node-base/start-error';
import { decodeTextFile } from '@kimberlite/node-base/text-file';

/** Describes a value that is parsed from several files together, such as a certificate and its key. */
export interface FileSource<T> {
  /** For messages, such as "TLS certificates". */
  readonly name: string;
  readonly paths: readonly string[];
  /** `texts` are in the order of `paths`. `previous` is the value in use, if any. */
  readonly parse: (texts: readonly string[], previous?: T) => Result<T, string>;
}

/** Files are polled, because change notifications miss the symlink swaps with which Kubernetes updates a secret. */
const pollMs = 1000;

function unreadable(error: unknown): string {
  const { path = 'a file', code } = error as NodeJS.ErrnoException;
  return `${path} cannot be read (${code}); check the path and its permissions`;
}

/** Keeps the last valid contents of some files. */
export class ReloadingFiles<T> {
  value: T;
  /** Why the files on disk are not in use; null if they are. */
  problem: string | null = null;
  readonly source: FileSource<T>;
  private texts: readonly string[];
  private reading: Promise<void> = Promise.resolve();
  private timer: NodeJS.Timeout | undefined;

  /** Throws a `StartError` if the files are invalid. */
  constructor(source: FileSource<T>) {
    this.source = source;
    const fail = (problem: string): StartError => new StartError(`cannot load the ${source.name}: ${problem}`);
    try {
      this.texts = source.paths.map((path) => decodeTextFile(readFileSync(path)));
    } catch (error) {
      throw fail(unreadable(error));
    }
    const parsed = source.parse(this.texts);
    if (!parsed.ok) throw fail(parsed.error);
    this.value = parsed.value;
  }

  watch(logger: Logger): void {
    this.timer = setTimeout(async () => {
      await this.reload(logger);
      this.timer?.refresh();
    }, pollMs).unref();
  }

  /** Reads the files after any read that is running, so that older contents never replace newer ones. */
  reload(logger: Logger): Promise<void> {
    this.reading = this.reading.then(async () => {
      const { name } = this.source;
      const read = await this.readChanged();
      this.problem = read?.ok === false ? `still using the previous ${name}: ${read.error}` : null;
      if (!read?.ok) return;
      this.value = read.value;
      logger.write('info', `reloaded the ${name}`, {});
    });
    return this.reading;
  }

  close(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
  }

  /**
   * Reads and parses the files, or returns null if their contents are already in use. Invalid files are parsed again
   * each time, because a certificate's validity period may have begun.
   */
  private async readChanged(): Promise<Result<T, string> | null> {
    const texts: string[] = [];
    try {
      // One at a time, because the log's writes share the thread pool.
      for (const path of this.source.paths) texts.push(decodeTextFile(await readFile(path)));
    } catch (error) {
      return err(unreadable(error));
    }
    if (texts.every((text, index) => text === this.texts[index])) return null;
    const parsed = this.source.parse(texts, this.value);
    if (parsed.ok) this.texts = texts;
    return parsed;
  }
}
