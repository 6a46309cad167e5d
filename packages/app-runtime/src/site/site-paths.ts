import type { IncomingHttpHeaders } from 'node:http';
import { basename, extname } from 'node:path';
import { lookup } from 'mime-types';
import { isImmutable } from './hashed-names.ts';

/** The name within the site, or null if the path is malformed. */
export function nameOfPath(path: string): string | null {
  try {
    const decoded = decodeURIComponent(path);
    return /^[^/]|\0/.test(decoded) ? null : decoded.slice(1);
  } catch {
    return null;
  }
}

/** Whether a file may be served under this name: it has no empty or hidden segment. */
export const isFileName = (name: string): boolean => !/\\|\/\/|\/\.(?!well-known\/)/.test(`/${name}`);

/**
 * Returns the file's canonical URL path if the request spelled it differently, or else null. The file lookup decodes
 * `%2F` to a separator and may ignore case. Route matching does neither, so such a spelling could bypass a route that
 * guards the file.
 */
export function properPath(path: string, name: string, fileName: string): string | null {
  // Relative links in a directory's page need the slash.
  const slash = fileName.slice(name.length) === '/index.html' ? '/' : '';
  if (fileName.startsWith(name) && !/%2f/i.test(path)) return slash === '' ? null : path + slash;
  return `/${fileName.slice(0, name.length).split('/').map(encodeURIComponent).join('/')}${slash}`;
}

/** Endings of files that have no registered media type. */
const otherEnding = /^\.(tsx|parquet|ndjson|jsonl|sqlite3?|db|dat|bak|lock|onnx|whl|tgz|zst|br|sha\d+|md5|env)$/i;

const downloadEnding = /^\.(appimage|flatpak|snap|nupkg|blockmap|minisig|gem|crate|lzma|gguf|safetensors|ckpt|hex)$/i;

/** The `User-Agent` of the services that fetch a page to preview or index it. */
const previewAgent =
  /bot\b|crawl|spider|preview|unfurl|embed|opengraph|facebook|whatsapp|slack|skype|viber|mastodon|pleroma|misskey|synapse|cardyb|iframely|pinterest|vkshare|snapchat|mattermost|discourse/i;

/** Whether the name ends as a file's does, unlike `jane.doe`, `v1.2`, `example.com` and `jane@example.pl`. */
function hasFileEnding(name: string): boolean {
  const ending = extname(name);
  const type = lookup(ending);
  if (type === false) return otherEnding.test(ending);
  const isAddress = /^\.(com|org)$/i.test(ending) || /.@[a-z]/i.test(basename(name));
  return !isAddress || type.startsWith('image/');
}

/**
 * Whether the name looks like that of a download, although its ending is not registered: the ending is a known one, has
 * capitals or digits besides its letters, or follows a version number.
 */
function looksLikeDownload(name: string): boolean {
  const ending = extname(name);
  if (!/[a-z]/i.test(ending)) return false;
  return downloadEnding.test(ending) || /[A-Z\d]/.test(ending) || /\d\.\d/.test(basename(name));
}

/** Whether a caller that accepts any type wants a page under this name. */
function mayBePage(name: string, agent: string | undefined): boolean {
  if (extname(name) === '') return true;
  if (hasFileEnding(name)) return false;
  // A program such as curl or an updater would store the page as its download. A caller that does not name itself may
  // be either, so the name decides.
  return agent === undefined ? !looksLikeDownload(name) : previewAgent.test(agent);
}

/** Whether a request without a file is for a page of a single-page application, and not for a missing asset or API. */
export function wantsPage(name: string, headers: IncomingHttpHeaders): boolean {
  if (name.startsWith('.')) return false;
  const { accept = '*/*', 'sec-fetch-dest': destination } = headers;
  // Treat a browser navigation as a page request even if its path looks like a file, as /tags/node.js does. Without
  // TLS, browsers omit `Sec-Fetch-Dest` and send only `Upgrade-Insecure-Requests`.
  const isNavigation = destination === 'document' || headers['upgrade-insecure-requests'] === '1';
  if (isNavigation && !isImmutable(name)) return true;
  if (/\.([cm]?js|css|map|wasm)$/i.test(name)) return false;
  if (accept.includes('text/html')) return true;
  // Also serve the page to link previews and curl, which accept any type. A script's `fetch` accepts any type too, but
  // is excluded by its `Sec-Fetch-Dest` header.
  return accept === '*/*' && destination === undefined && isFileName(name) && mayBePage(name, headers['user-agent']);
}
