import { tokenLengthMax } from './caller.ts';
import { err, ok, type Result } from './result.ts';

/**
 * Returns the trimmed token, or a phrase that says what is wrong, such as "empty". The phrase never quotes the value,
 * which may be a secret.
 */
export function parseToken(value: unknown): Result<string, string> {
  if (typeof value !== 'string') return err(`${value === null ? 'null' : `of type ${typeof value}`}, not a string`);
  const token = value.trim();
  if (token === '') return err('empty');
  if (token.length > tokenLengthMax) return err(`${token.length} characters long, but the limit is ${tokenLengthMax}`);
  return /^[\w.~+/=-]+$/.test(token) ? ok(token) : err('not a bare JWT (remove any quotes, spaces or "Bearer" prefix)');
}

/** Hides anything that looks like a JWT. */
export const redactTokens = (text: string): string => text.replace(/eyJ[\w-]{8,}[\w.-]*/g, '[token]');
