import type { Row } from '../values/value.ts';

// Stored rejections and build problems hold the output of these functions: changing it needs a protocol version.

const clippedLength = 77;

/** Shortens a long value or name for a message, without splitting a surrogate pair. */
export function clip(text: string): string {
  if (text.length <= clippedLength + 3) return text;
  const last = text.charCodeAt(clippedLength - 1);
  const isHalf = last >= 0xd800 && last <= 0xdbff;
  return `${text.slice(0, isHalf ? clippedLength - 1 : clippedLength)}...`;
}

export const showKey = (key: Row): string =>
  clip(
    Object.entries(key)
      .map(([name, value]) => `${name}=${value instanceof Uint8Array ? `${value.length} bytes` : String(value)}`)
      .join(', '),
  ) || '(key omitted)';

/** The clipped text of a string, number, bigint or boolean. Null for any other value. */
export const scalarText = (value: unknown): string | null =>
  ['string', 'number', 'bigint', 'boolean'].includes(typeof value) ? clip(String(value)) : null;
