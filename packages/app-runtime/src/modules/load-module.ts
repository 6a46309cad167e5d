import { resolve } from 'node:path';
import type { Logger } from '@kimberlite/host';
import { nodeHasher } from '@kimberlite/node-base/checksums';
import { StartError } from '@kimberlite/node-base/start-error';
import { Owner, runAs } from '../containment/application-code.ts';
import type { Lifetime } from '../containment/lifetime.ts';
import { watchClearedTimers } from './cleared-timers.ts';
import { restoreGlobalsOnRefusal } from './module-globals.ts';
import { isFile } from './resolve-import.ts';

/** The real path and the text of each of a module's own files, by the path under which it was found. */
export type ModuleTexts = ReadonlyMap<string, ModuleText>;

export interface ModuleText {
  readonly file: string;
  readonly source: string;
  /**
   * Set if this entry points an import at a bundled package. `file` is then the bundle, and its export of this name is
   * a function that loads the package.
   */
  readonly member?: string | undefined;
}

/** The key of a link in `ModuleTexts`: an entry without source text that records where one import resolves to. */
export const linkKey = (importer: string, kind: 'import' | 'require', specifier: string): string =>
  `${kind} ${importer}?${specifier}`;

/**
 * The file into which a deploy bundles the application's npm packages. Error locations skip it, and name the
 * application's own file instead.
 */
export const bundleName = 'bundled-packages.cjs';
export const isBundle = (file: string): boolean => file.endsWith(bundleName);

/** An application's module after it has run. */
export interface LoadedModule {
  /** All exports of the module. */
  readonly exports: Readonly<Record<string, unknown>>;
  /** Twelve hex digits from the text of the module and of its own imports. Paths and packages do not count. */
  readonly hash: string;
  /** The paths to watch for a change of the module. Some may not exist. */
  readonly files: readonly string[];
  /** The source texts that were loaded, with which another process can load the same version. */
  readonly texts: ModuleTexts;
  /** The imports that were undefined during the load, each with its file. */
  readonly warnings?: readonly string[] | undefined;
}

/** Logs the warnings of a module that a node has taken into use. */
export function logModuleWarnings(logger: Logger, { warnings = [] }: Pick<LoadedModule, 'warnings'>): void {
  for (const problem of warnings) logger.write('warn', 'an import of the module is undefined', { problem });
}

/** A module cannot be used. The message gives the file and line, if they are known. */
export class ModuleError extends StartError {
  /** The files to watch, because a change to one of them may fix the error. */
  readonly files: readonly string[];

  constructor(message: string, files: readonly string[]) {
    super(message);
    this.files = files;
  }
}

/** How long a file's top level may compute, during which a node serves nothing. */
const runMsMax = 5_000;
/** How long a module may take to load, including its packages and what it awaits. */
const loadMsMax = 60_000;

function explain(error: unknown, files: readonly string[]): string {
  if (!(error instanceof Error)) return String(error);
  const places = [...(error.stack ?? '').matchAll(/(?:^|\(|at )((?:\/|[A-Z]:\\).*?):(\d+)(?::\d+\)?)?$/gm)];
  const place = places.find(([, file = '']) => files.includes(file) && !isBundle(file));
  return place === undefined ? error.message : `${error.message} (${place[1]}:${place[2]})`;
}

/** Runs `load` as the application's code. Rejects if it takes too long or has to be terminated. */
export function loadAs<T>(module: Owner['module'], load: () => Promise<T>, lifetime?: Lifetime): Promise<T> {
  const owner = new Owner(module, undefined, undefined, lifetime);
  let timer: NodeJS.Timeout | undefined;
  return new Promise<T>((resolve, reject) => {
    owner.failLoad = reject;
    timer = setTimeout(() => reject(new Error(`it was still awaiting after ${loadMsMax} ms`)), loadMsMax);
    // Settle only after the module's pending microtasks have run, because terminating one of them would discard the
    // caller's too.
    const later = (settle: (value: never) => void) => (value: unknown) => void setImmediate(settle, value as never);
    runAs(owner.task, load).then(later(resolve), later(reject));
  }).finally(() => {
    owner.failLoad = null;
    clearTimeout(timer);
  });
}

/**
 * Runs a TypeScript or JavaScript module with all rights of this process. Each call reads and runs the module and its
 * own imports again, and writes nothing. Packages resolve from the importing file, and load once per process.
 * @param subject What to call the module in an error, such as `the machine`.
 * @param texts The source texts of an earlier load, to use instead of reading the files.
 * @param lifetime Tracks the timers and sockets that the module opens, even if the load fails.
 * @throws `ModuleError`
 */
export async function loadModule(
  path: string,
  subject = 'the module',
  texts?: ModuleTexts,
  lifetime?: Lifetime,
): Promise<LoadedModule> {
  const entry = resolve(path);
  if (texts === undefined && !isFile(entry))
    throw new ModuleError(`${subject} ${path} is not a file; give the path of a TypeScript or JavaScript module`, [
      entry,
    ]);
  // Import the compiler only now, because most processes never need it.
  const [{ ModuleGraph }, { ready }] = await Promise.all([import('./module-graph.ts'), import('./compile.ts')]);
  await ready;
  const graph = new ModuleGraph(runMsMax, texts, lifetime);
  const release = lifetime?.isOfFiles ? undefined : lifetime;
  const noteGlobals = release && restoreGlobalsOnRefusal(release);
  const stopWatching = release && watchClearedTimers(release);
  try {
    const exports = await loadAs(
      subject === 'the machine' ? subject : 'the functions module',
      () => graph.load(entry),
      lifetime,
    );
    const hash = nodeHasher(Buffer.from(JSON.stringify(graph.sources))).slice(0, 12);
    return { exports, hash, files: [...graph.files], texts: graph.texts, warnings: [...graph.warnings] };
  } catch (error) {
    const files = [...graph.files];
    // Append the warnings, because an undefined import may have caused the error.
    const problems = [explain(error, files), ...graph.warnings].join('; ');
    throw new ModuleError(`${subject} ${path} cannot be imported: ${problems}`, files);
  } finally {
    stopWatching?.();
    noteGlobals?.([...graph.texts.values()].map(({ source }) => source));
  }
}
