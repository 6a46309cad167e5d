import { nameLengthMax } from '../limits/name-limits.ts';

// The check of names has its own file, so that a browser bundle can include it without the other checks' error texts.

/** The keywords of `where`, and `__proto__`. */
const reserved: ReadonlySet<string> = new Set(['and', 'or', 'not', '__proto__']);

/** Letters, digits, `_`, `-` and `.`, not beginning with a digit, `-` or `.`. */
export function isName(value: unknown): value is string {
  if (typeof value !== 'string' || value.length === 0 || value.length > nameLengthMax) return false;
  for (let i = 0; i < value.length; i++) {
    const c = value.charCodeAt(i);
    const letter = (c >= 97 && c <= 122) || (c >= 65 && c <= 90) || c === 95;
    if (letter) continue;
    if (i === 0 || !((c >= 48 && c <= 57) || c === 45 || c === 46)) return false;
  }
  return !reserved.has(value);
}

/** Whether a read by key may select it. */
export const isSelectable = (name: unknown): boolean => name === '$version' || name === '$expiresAt' || isName(name);
