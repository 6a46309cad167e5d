import type { DecodeText } from '@kimberlite/base';

declare const TextDecoder: new (label: string, options: object) => { decode(bytes: Uint8Array): string };

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Accepts the same bytes as `decodeUtf8`, which a browser bundle then leaves out. */
export const decodeText: DecodeText = (bytes, start, end) => {
  try {
    return decoder.decode(bytes.subarray(start, end));
  } catch {
    return undefined;
  }
};
