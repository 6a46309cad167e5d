// The patterns of routes, such as `GET /posts/:id` and `ALL /api/*`.

const methods = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'ALL'];

interface Pattern {
  readonly method: string;
  readonly segments: readonly string[];
}

function parse(pattern: string): Pattern {
  const [method = '', path = ''] = pattern.split(' ');
  return { method, segments: path.split('/').slice(1) };
}

const isParameter = (segment: string): boolean => segment.startsWith(':');

/** Why the value is not the pattern of a route, or null. */
export function problemOfPattern(pattern: unknown): string | null {
  if (typeof pattern !== 'string' || !/^\S+ \/[^\s?#]*$/.test(pattern))
    return "its first argument must be a method and a path, such as 'POST /hooks/:name'";
  const { method, segments } = parse(pattern);
  if (!methods.includes(method)) return `its method must be one of ${methods.join(', ')}`;
  if (segments[0] === 'v1' && segments.length > 1) return 'the HTTP API has the paths under /v1/; choose another path';
  if (segments.some((segment, i) => segment.includes('*') && (segment !== '*' || i < segments.length - 1)))
    return '* must be the whole last segment of its path';
  const names = segments.filter(isParameter);
  const isValid = names.every((name, i) => /^:[A-Za-z]\w*$/.test(name) && names.indexOf(name) === i);
  return isValid ? null : 'each parameter must be a whole segment with a name of its own, such as :id';
}

/** Equal for two patterns that match the same requests. */
export const shapeOfPattern = (pattern: string): string => pattern.replaceAll(/\/:\w+/g, '/:');

/** Sorts the more specific pattern first: by its segments from the left, and then by its method. */
function rankOf({ method, segments }: Pattern): string {
  const path = segments.map((segment) => (segment === '*' ? 3 : isParameter(segment) ? 2 : 1)).join('');
  return `${path}0${['GET', 'ALL'].indexOf(method) + 1}`;
}

function paramsOf({ segments }: Pattern, given: readonly string[]): Record<string, string> | null {
  const params: Record<string, string> = {};
  for (const [i, segment] of segments.entries()) {
    if (segment === '*') return { '*': given.slice(i).join('/'), ...params };
    const value = given[i];
    if (isParameter(segment) && value) params[segment.slice(1)] = value;
    else if (segment !== value) return null;
  }
  return given.length === segments.length ? params : null;
}

/** Starts at a root or a drive. */
const absolute = /^([/\\]|[a-z][:|]([/\\?#]|$))/i;

/**
 * The value as the URL parser reads it: without tabs, line breaks, and spaces or controls at its ends, and with `%2e`
 * for a dot.
 */
function asUrlPath(value: string): string {
  const text = value.replaceAll(/[\t\n\r]/g, '');
  let [start, end] = [0, text.length];
  while (start < end && text.charAt(start) <= ' ') start += 1;
  while (start < end && text.charAt(end - 1) <= ' ') end -= 1;
  const [path = ''] = text.slice(start, end).split(/[?#]/, 1);
  return path.replaceAll(/%2e/gi, '.');
}

/**
 * Whether a route parameter is absolute or has a `..` segment, read either as a path or as a URL. Such a value is
 * refused, because handlers may use parameters as file names.
 */
const leavesDirectory = (value: string, hasDrives: boolean): boolean =>
  (hasDrives && /^[a-z]:/i.test(value)) ||
  [value, asUrlPath(value), asUrlPath(value).replace(/^file:/i, '')].some(
    (path) => absolute.test(path) || path.split(/[/\\]/).includes('..'),
  );

/** Null if the path is malformed. */
function decode(path: string): readonly string[] | null {
  try {
    return path.split('/').slice(1).map(decodeURIComponent);
  } catch {
    return null;
  }
}

/** The route that serves a request, or else the methods that its path has. */
export type RouteMatch =
  | { readonly name: string; readonly params: Readonly<Record<string, string>> }
  | { readonly allowed: readonly string[] };

export interface RouterOptions {
  /** Whether a name such as `d:x` is a path on another drive, as on Windows. Elsewhere it is an ordinary parameter. */
  readonly hasDrives?: boolean;
}

/** Finds the most specific route for a request. */
export class Router {
  private readonly routes: readonly (Pattern & { readonly name: string })[];
  private readonly hasDrives: boolean;

  constructor(patterns: readonly (readonly [name: string, pattern: string])[], options: RouterOptions = {}) {
    this.hasDrives = options.hasDrives ?? false;
    this.routes = patterns
      .map(([name, pattern]) => ({ name, ...parse(pattern) }))
      .sort((a, b) => (rankOf(a) < rankOf(b) ? -1 : 1));
  }

  get isEmpty(): boolean {
    return this.routes.length === 0;
  }

  match(method: string, path: string): RouteMatch {
    const given = decode(path);
    const allowed = new Set<string>();
    for (const route of this.routes) {
      const params = given && paramsOf(route, given);
      if (params === null || Object.values(params).some((value) => leavesDirectory(value, this.hasDrives))) continue;
      if ([method, 'ALL'].includes(route.method) || (method === 'HEAD' && route.method === 'GET'))
        return { name: route.name, params };
      allowed.add(route.method);
    }
    return { allowed: [...allowed] };
  }
}
