import type { IncomingHttpHeaders } from 'node:http';
import { extname } from 'node:path';
import { ContentCache } from './content-cache.ts';
import { findFile, type SiteFile } from './site-file.ts';

/** The name within the site. Null if the path is malformed, or has an empty or hidden segment. */
export function nameOfPath(path: string): string | null {
  try {
    const decoded = decodeURIComponent(path);
    return /^[^/]|[\\\0]|\/\/|\/\.(?!well-known\/)/.test(decoded) ? null : decoded.slice(1);
  } catch {
    return null;
  }
}

/** Whether a request without a file is for a page of a single-page application, and not for a missing asset or API. */
export function wantsPage(name: string, headers: IncomingHttpHeaders): boolean {
  if (/^\.well-known\/|\.([cm]?js|css|map|wasm)$/i.test(name)) return false;
  // Link previews and curl accept anything. So does a page's `fetch`, but the browser marks it.
  const { accept = '*/*', 'sec-fetch-dest': destination } = headers;
  return accept.includes('text/html') || (accept === '*/*' && destination === undefined && extname(name) === '');
}

export interface SiteDirectory {
  readonly path: string;
  /** All of its files, if they never change. A request for a route or a page without a file then costs no file operation. */
  readonly names?: ReadonlySet<string>;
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

  /** `isWanted` turns false once the caller has left. */
  async find(name: string, isWanted: () => boolean): Promise<SiteFile | null> {
    const { current, released } = this;
    if (current === undefined) return null;
    const findIn = ({ path, names }: SiteDirectory, each: string): Promise<SiteFile | null> | null =>
      names?.has(each) === false ? null : findFile(path, each, isWanted);
    if (name === '' || name.endsWith('/')) return findIn(current, `${name}index.html`);
    let file: SiteFile | null = null;
    for (const ending of ['', '.html', '/index.html']) file ??= await findIn(current, name + ending);
    if (/\.html?$/i.test(name)) return file;
    for (const directory of released.slice(1)) file ??= await findIn(directory, name);
    return file;
  }
}
