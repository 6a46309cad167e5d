import { err } from '@kimberlite/base';

/**
 * Why received bytes were rejected.
 * - `too-large`: over `frameBytesMax`, checked before reading
 * - `truncated`: shorter than a header or than the declared length
 * - `magic`: not a Kimberlite frame
 * - `version`: an unsupported protocol version
 * - `length`: longer than the declared length
 * - `checksum`: corrupt
 * - `kind`: intact, but the wrong kind for this connection
 * - `shape`: intact, but with malformed content
 */
export type WireErrorCode = 'too-large' | 'truncated' | 'magic' | 'version' | 'length' | 'checksum' | 'kind' | 'shape';

export interface WireError {
  readonly code: WireErrorCode;
  /** Describes what was found and what was expected. */
  readonly message: string;
}

export const wireError = (code: WireErrorCode, message: string): { readonly ok: false; readonly error: WireError } =>
  err({ code, message });
