import type { TypedAnswer } from '@kimberlite/wire/client';

// Functions and machines are both called by name, with the input and the result as text.

/** Encodes a call of one name. Everything but the input has been encoded beforehand. */
export type CallEncoder = (input: string) => Uint8Array;

/**
 * The most function or command names for which a client caches an encoder. The bound matters only if names come from
 * untrusted input.
 */
const encodersMax = 256;

/** Returns `create` with a cache. `create` throws for an invalid name. */
export function cachedEncoders(create: (name: string) => CallEncoder): (name: string) => CallEncoder {
  const encoders = new Map<string, CallEncoder>();
  return (name) => {
    let encoder = encoders.get(name);
    if (encoder === undefined) {
      encoder = create(name);
      if (encoders.size < encodersMax) encoders.set(name, encoder);
    }
    return encoder;
  };
}

/** The text of a query's result. Undefined if a machine's query returned nothing. */
export function answerText({ rows }: Pick<TypedAnswer, 'rows'>): string | undefined {
  const json = rows[0]?.['json'];
  return typeof json === 'string' ? json : undefined;
}
