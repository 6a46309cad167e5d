// Checks a request's body before better-auth parses it. Parsed and validated, a megabyte of `{},` takes many times its
// size.

/** A request that better-auth may handle. */
export interface Visit {
  readonly request: Request;
  /** The request's path relative to the base path, such as `/sign-in/email`. */
  readonly path: string;
  readonly bytes: number;
  /** The members of the body that name an account or a profile. */
  readonly names: Readonly<Record<string, string>>;
  readonly hasEdition: boolean;
}

/**
 * The paths that take lists of scopes, roles or permissions. better-auth describes each invalid item of such a list.
 */
const takesLists = /^\/(sign-in\/(social|sso)|link-social|(admin|organization)\/.*(permission|role|member))/;

/**
 * The most values in a request body. If the module's edition predates `bounded-profiles` (`hasEdition` is false), most
 * paths allow as many as a row can hold as JSON, for the sake of application-defined fields.
 */
export const valuesMaxOf = (path: string, hasEdition: boolean): number =>
  hasEdition || takesLists.test(path) ? 10_000 : 131_072;

export const nameLengthMax = 1024;
const nameMembers = ['name', 'email', 'newEmail', 'username', 'displayUsername', 'phoneNumber', 'slug'];

export const storesProfile = (path: string): boolean =>
  /^\/(sign-(up|in)\/|update-|change-email|organization\/)/.test(path);

export type Format = 'json' | 'form' | 'other';

/** The format of the request's body, by the same rules as in better-auth's router. */
export function formatOf({ headers }: Request): Format {
  const type = headers.get('content-type')?.toLowerCase() ?? '';
  if (/^application\/([a-z\d.+-]*\+)?json/.test(type)) return 'json';
  return type.includes('application/x-www-form-urlencoded') ? 'form' : 'other';
}

const [quote, backslash, comma, bracket, brace, ampersand] = Buffer.from('"\\,[{&');

/**
 * Returns an upper bound on the number of values in a body, without parsing it. An empty list or object counts twice.
 */
export function countValues(body: Uint8Array, format: Format): number {
  let [count, isText] = [1, false];
  for (let at = 0; format !== 'other' && at < body.length; at++) {
    const byte = body[at];
    if (format === 'form') count += byte === ampersand ? 1 : 0;
    else if (byte === quote) isText = !isText;
    else if (isText) at += byte === backslash ? 1 : 0;
    else if (byte === comma || byte === bracket || byte === brace) count += 1;
  }
  return count;
}

type Members = Readonly<Record<string, unknown>>;

function membersOf(body: Uint8Array, format: Format): Members {
  if (format === 'other') return {};
  const text = new TextDecoder().decode(body);
  try {
    return Object(format === 'json' ? JSON.parse(text) : Object.fromEntries(new URLSearchParams(text)));
  } catch {
    // better-auth will report the malformed body.
    return {};
  }
}

/** The names in a request's body, including those under `data`, where the organization plugin has its changes. */
export function namesOf(body: Uint8Array, format: Format): Visit['names'] {
  const members = membersOf(body, format);
  const within = (prefix: string, parent: Members) =>
    nameMembers.flatMap((name) => (typeof parent[name] === 'string' ? [[prefix + name, parent[name]] as const] : []));
  return Object.fromEntries([...within('', members), ...within('data.', Object(members['data']))]);
}
