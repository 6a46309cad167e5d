import { isNatural } from '@kimberlite/base';
import { custom, integer, type Schema } from '../encoding/schema.ts';
import { messagesPerFrameMax } from '../limits.ts';
import type { Numbered } from './query-batches.ts';

// Fields that both directions of a client connection use.

export const natural = integer();

export const isBytes = (value: unknown): value is Uint8Array => value instanceof Uint8Array;

function isNumbered(value: unknown, bodyBytesMax: number): value is Numbered {
  if (!Array.isArray(value) || value.length === 0 || value.length > messagesPerFrameMax) return false;
  return value.every((item: unknown) => {
    if (!Array.isArray(item) || item.length !== 2) return false;
    const fields: readonly unknown[] = item;
    return isNatural(fields[0]) && isBytes(fields[1]) && fields[1].length <= bodyBytesMax;
  });
}

export const numbered = (bodyBytesMax: number): Schema<Numbered> =>
  custom(`pairs of number and bytes, at most ${bodyBytesMax}, at most ${messagesPerFrameMax} pairs`, (value) =>
    isNumbered(value, bodyBytesMax),
  );
