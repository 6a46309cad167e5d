import { isRecord, toBase64 } from '@kimberlite/language/values';
import type { JsonValue } from '@kimberlite/language';
import { formatIsoTime } from '../calls/dates.ts';
import { KimberliteError } from '../session/failure.ts';
import type { CallResult } from '../session/session-types.ts';
import { encodeInput, returnedValue } from './results.ts';

// Calls for the HTTP API and the CLI, whose callers have only JSON. Nodes convert the input where its schema asks for more.

/** The error of a call. A rejection has the handler's code as `reason`, and its `details`. */
export interface JsonCallError {
  readonly code: string;
  readonly message: string;
  readonly outcome: 'not-applied' | 'unknown';
  readonly retryable: boolean;
  readonly [field: string]: unknown;
}

/** How a call ended. Only a mutation has `isReplay`. */
export type JsonCallReport =
  | {
      readonly ok: true;
      readonly result: JsonValue;
      readonly position: number;
      readonly timestamp: number;
      readonly isReplay?: boolean;
    }
  | { readonly ok: false; readonly error: JsonCallError; readonly position?: number };

/** A bigint is always text, so that a member's JSON type does not depend on its value. */
function plain(value: unknown): JsonValue {
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number') return Number.isFinite(value) ? value : null;
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? null : formatIsoTime(value);
  if (value instanceof Uint8Array) return toBase64(value);
  if (Array.isArray(value) || value instanceof Set || value instanceof Map)
    return Array.from<unknown, JsonValue>(value, plain);
  if (!isRecord(value)) return (value ?? null) as JsonValue;
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, member]) => (member === undefined ? [] : [[name, plain(member)]])),
  );
}

function succeeded(ended: CallResult): JsonCallReport {
  const result = plain(returnedValue(ended));
  if (ended.type === 'answer')
    return { ok: true, result, position: ended.answer.position, timestamp: ended.answer.timestamp };
  const { position, timestamp, isReplay } = (ended as Extract<CallResult, { type: 'outcome' }>).outcome;
  return { ok: true, result, position, timestamp, ...(isReplay !== undefined && { isReplay }) };
}

function failed({ code, message, outcome, retryable, details, position }: KimberliteError): JsonCallReport {
  const fields =
    code === 'FunctionRejected' ? { reason: details['code'], details: plain(details['details']) } : details;
  return { ok: false, error: { ...fields, code, message, outcome, retryable }, ...(position !== null && { position }) };
}

/** Resolves for a failure too. The fields of a table's error may still hold bigints and bytes. */
export async function callWithJson(
  input: unknown,
  send: (input: string, finish: (result: CallResult) => JsonCallReport) => Promise<JsonCallReport>,
): Promise<JsonCallReport> {
  try {
    return await send(encodeInput(input), succeeded);
  } catch (error) {
    if (!(error instanceof KimberliteError)) throw error;
    return failed(error);
  }
}
