import { isRecord, toBase64 } from '@kimberlite/language/values';
import type { JsonValue } from '@kimberlite/language';
import { formatIsoTime } from '../calls/dates.ts';
import { answerText } from '../calls/named-calls.ts';
import { KimberliteError } from '../session/failure.ts';
import type { CallResult } from '../session/session-types.ts';
import { encodeInput, returnedValue } from './results.ts';
import { decodeValue, hasTags } from './values.ts';

// Calls for the HTTP API and the CLI, whose callers have only JSON. Nodes convert the input where its schema asks for
// more.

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

/**
 * Converts a value to plain JSON. A bigint is always text, so that a member's JSON type does not depend on its value.
 */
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

/**
 * Matches an encoded value such as `{"$":"bigint","v":"1"}` that contains no other object. It cannot match inside a
 * JSON string, where quotes are escaped.
 */
const taggedLeaf = /\{"\$":"(?:date|bigint|bytes|number|undefined)","v":[^{}]*\}/g;

const converted = (text: string): string => JSON.stringify(plain(decodeValue(text)));

/** Converts the text of `encodeValue` to plain JSON. It parses only what is tagged. */
export function plainText(text: string): string {
  if (!hasTags(text)) return text || 'null';
  const replaced = text.replace(taggedLeaf, converted);
  return hasTags(replaced) ? converted(text) : replaced;
}

/** The JSON text of a successful `JsonCallReport`. Throws a `KimberliteError` for any other end. */
export function successText(ended: CallResult): string {
  if (ended.type === 'answer') {
    const { position, timestamp } = ended.answer;
    return `{"ok":true,"result":${plainText(answerText(ended.answer) ?? '')},"position":${position},"timestamp":${timestamp}}`;
  }
  const outcome = ended.type === 'outcome' ? ended.outcome : undefined;
  const json = (outcome?.result as { readonly row?: { readonly json: string } } | undefined)?.row?.json;
  const result = json === undefined ? JSON.stringify(plain(returnedValue(ended))) : plainText(json);
  const replay = outcome?.isReplay === undefined ? '' : `,"isReplay":${outcome.isReplay}`;
  return `{"ok":true,"result":${result},"position":${outcome?.position},"timestamp":${outcome?.timestamp}${replay}}`;
}

/**
 * Converts a `KimberliteError` to a report, and rethrows any other error. The report's fields are not always JSON yet:
 * a table's error may hold bigints and bytes.
 */
export function failedReport(error: unknown): Extract<JsonCallReport, { readonly ok: false }> {
  if (!(error instanceof KimberliteError)) throw error;
  const { code, message, outcome, retryable, details, position } = error;
  const fields =
    code === 'FunctionRejected' ? { reason: details['code'], details: plain(details['details']) } : details;
  return { ok: false, error: { ...fields, code, message, outcome, retryable }, ...(position !== null && { position }) };
}

/** Makes a call with a JSON input. If the call fails, it resolves with a report of the error instead of rejecting. */
export async function callWithJson(
  input: unknown,
  send: (input: string, finish: (result: CallResult) => JsonCallReport) => Promise<JsonCallReport>,
): Promise<JsonCallReport> {
  try {
    return await send(encodeInput(input), (ended) => JSON.parse(successText(ended)));
  } catch (error) {
    return failedReport(error);
  }
}
