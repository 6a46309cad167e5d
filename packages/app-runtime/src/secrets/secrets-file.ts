// A file of secrets has the syntax of systemd's EnvironmentFile, because systemd reads it at a start and the node at a
// reload.
import { createHmac } from 'node:crypto';

export type SecretValues = ReadonlyMap<string, string>;

export interface Secrets {
  readonly values: SecretValues;
  /** A random key for `secretsDigest`, kept in a comment. Empty in a file that was written by hand. */
  readonly salt: string;
}

/** Linux starts no process with a variable above 128 KiB, or by default with more than 2 MiB of them. */
export const secretBytesMax = { each: 131_000, total: 1_000_000 } as const;

export const isVariableName = (name: string): boolean => /^[A-Za-z_]\w*$/.test(name);

/** Whether Node.js, its libraries or the node itself read the variable once, so that only a restart changes it. */
export const isReadAtStart = (name: string): boolean =>
  /^(NODE_(?!ENV$)|(KIMBERLITE|UV|OPENSSL|SSL_CERT|LD|LC|MALLOC|GLIBC)_|(TZ|LANG|PATH|HOME|TMPDIR)$)/.test(name);

const bytesOf = (name: string, value: string): number => Buffer.byteLength(`${name}=${value}`);

/** Why no process could start with these variables, or null. It quotes no value. */
export function problemOfSecrets(values: SecretValues): string | null {
  let total = 0;
  for (const [name, value] of values) {
    // Refuse NUL, lone surrogates and noncharacters, because any of them makes systemd reject the whole file.
    if (/[\0\p{Surrogate}\p{Noncharacter_Code_Point}]/u.test(value))
      return `the value of ${name} is not text; encode it, for example with base64`;
    const bytes = bytesOf(name, value);
    if (bytes > secretBytesMax.each)
      return `${name} has ${bytes} bytes, and the limit is ${secretBytesMax.each}; split it`;
    total += bytes;
  }
  if (total <= secretBytesMax.total) return null;
  return `the secrets have ${total} bytes, and the limit is ${secretBytesMax.total}; remove some`;
}

const quoted = /[ \t]*(?:'([^']*)'|"((?:[^"\\]|\\.)*)")/sy;
const unquoted = /[ \t]*((?:[^\\\r\n]|\\.?)*)/sy;
const lineStart = /[ \t\r\n]*(?:[#;][^\r\n]*|([^=\r\n]*)(=?))/y;

/**
 * Parses a secrets file. Like systemd, it skips lines that are not assignments. `badLine` is the number of the first
 * such line, or null.
 */
export function parseSecrets(text: string): Secrets & { readonly badLine: number | null } {
  const values = new Map<string, string>();
  let [at, salt] = [0, ''];
  let badLine: number | null = null;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    at += match?.[0].length ?? 0;
    return match;
  };
  /** Null if a quote is never closed. */
  const takeValue = (): string | null => {
    let value = '';
    for (let part = take(quoted); part !== null; part = take(quoted))
      value += part[1] ?? (part[2] ?? '').replace(/\\(?:\n|(["\\`$]))/g, '$1');
    const rest = take(unquoted)?.[1] ?? '';
    return /^["']/.test(rest) ? null : value + rest.replace(/\\(?:[\r\n]|(.?))|([ \t]+(?=[^ \t]))|[ \t]+/gs, '$1$2');
  };
  while (at < text.length) {
    const [whole = '', key = '', equals] = take(lineStart) ?? [];
    if (equals === undefined) salt = /# salt: (\w{32,})$/.exec(whole)?.[1] ?? salt;
    if (key === '' && !equals) continue;
    const [name, start, value] = [key.trimEnd(), at, equals ? takeValue() : null];
    if (value !== null && isVariableName(name)) values.set(name, value);
    else badLine ??= text.slice(0, start).split('\n').length;
  }
  return { values, salt, badLine };
}

const sorted = (values: SecretValues): [string, string][] => [...values].sort(([a], [b]) => (a < b ? -1 : 1));

export function formatSecrets({ values, salt }: Secrets): string {
  const lines = sorted(values).map(([name, value]) => `${name}="${value.replace(/["\\`$]/g, '\\$&')}"`);
  return ['# Change this file with `kimberlite env`.', `# salt: ${salt}`, ...lines, ''].join('\n');
}

/**
 * A short digest that shows whether two nodes have the same secrets. Without a salt it covers only the names, because a
 * reader could test guessed values against an unsalted hash.
 */
export function secretsDigest({ values, salt }: Secrets): string {
  const entries = sorted(values).map(([name, value]) => (salt === '' ? name : [name, value]));
  return createHmac('sha256', salt).update(JSON.stringify(entries)).digest('hex').slice(0, 12);
}
