import type { DecodeText } from '@kimberlite/base';

declare const TextDecoder: new (label: string, options: object) => { decode(bytes: Uint8Array): string };

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Decodes UTF-8 with the browser's `TextDecoder`. It accepts the same bytes as `decodeUtf8`, so a browser bundle can
 * leave that function out.
 */
export const decodeText: DecodeText = (bytes, start, end) => {
  try {
    return decoder.decode(bytes.subarray(start, end));
  } catch {
    return undefined;
  }
};
