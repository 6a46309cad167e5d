import { ContentCache } from './content-cache.ts';
import { findFile, type SiteFile } from './site-file.ts';
import { isFileName } from './site-paths.ts';

export const isPageFile = (name: string): boolean => /\.html?$/i.test(name);

export interface SiteDirectory {
  readonly path: string;
  /**
   * The names of all files in the directory, if they never change. A request for any other path then needs no disk
   * access.
   */
  readonly names?: Pick<ReadonlySet<string>, 'has'>;
}

/** The directories of an application's built site. Each request looks at the files as they are then. */
export class Site {
  readonly contents = new ContentCache();
  private readonly configured: () => string | undefined;
  private released: readonly SiteDirectory[] = [];

  constructor(configured: () => string | undefined) {
    this.configured = configured;
  }

  /**
   * Serves these directories in place of the configured one, unless there are none. The first is the current release's.
   * The others supply assets, but no pages, so that a page of another release still finds its scripts.
   */
  use(directories: readonly SiteDirectory[]): void {
    this.released = directories;
  }

  private get current(): SiteDirectory | undefined {
    const path = this.configured();
    return this.released[0] ?? (path === undefined ? undefined : { path });
  }

  get isEmpty(): boolean {
    return this.current === undefined;
  }

  /**
   * Finds the file that a request names, or resolves with null. It gives up once `isWanted` returns false, which means
   * that the client has disconnected.
   */
  async find(name: string, isWanted: () => boolean): Promise<SiteFile | null> {
    const { current, released } = this;
    if (current === undefined || !isFileName(name)) return null;
    const findIn = ({ path, names }: SiteDirectory, each: string): Promise<SiteFile | null> | null =>
      names?.has(each) === false ? null : findFile(path, each, isWanted);
    if (name === '' || name.endsWith('/')) return findIn(current, `${name}index.html`);
    let file: SiteFile | null = null;
    for (const ending of ['', '.html', '/index.html']) file ??= await findIn(current, name + ending);
    if (isPageFile(name)) return file;
    for (const directory of released.slice(1)) file ??= await findIn(directory, name);
    return file;
  }
}
