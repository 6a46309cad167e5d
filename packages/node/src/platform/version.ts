import { readFileSync } from 'node:fs';
import { URL } from 'node:url';

// `URL` is imported, because under jsdom the global one is a class that `node:fs` refuses.
function readVersion(): string {
  const text = readFileSync(new URL('../../package.json', import.meta.url), 'utf8');
  const { version } = JSON.parse(text) as { readonly version?: unknown };
  return typeof version === 'string' ? version : '0.0.0';
}

/** The release version, shown in status rows and by `--version`. */
export const version: string = readVersion();
