import { assert } from '@kimberlite/base';
import type { KernelError } from './error.ts';
import type { Outcome } from './outcome.ts';

// The session table and the idempotency windows keep rejections, and replicas compare both. From protocol version 2
// they keep only a rejection's kind and arguments, and the message is built when it is sent. Kinds and arguments are
// therefore a stored format; messages are not.

export interface StoredRejection {
  /** The name under which it is defined. */
  readonly kind: string;
  /** Plain data. */
  readonly args: readonly unknown[];
  /** The part of a transaction that was rejected. */
  readonly at?: string;
}

/**
 * An outcome as it is stored. A rejection that was stored under protocol version 1 remains a complete error, because
 * its message is already replicated state.
 */
export type StoredOutcome =
  Outcome | { readonly ok: false; readonly error: StoredRejection; readonly position: number };

type Build<Args extends readonly unknown[]> = (...args: Args) => KernelError;

const builders = new Map<string, Build<never>>();

const origin = Symbol('origin');

/**
 * Attaches the stored form to an error. The property is not enumerable, so the error still compares and encodes as
 * plain data.
 */
const storedAs = (stored: StoredRejection, error: KernelError): KernelError =>
  Object.defineProperty({ ...error }, origin, { value: stored });

/**
 * The kind and arguments that an error was built from. Undefined if it was read from state of protocol version 1, which
 * stored neither.
 */
export const storedForm = (error: KernelError): StoredRejection | undefined =>
  (error as { readonly [origin]?: StoredRejection })[origin];

/** Registers a kind of rejection and returns its constructor. */
export function defineRejection<Args extends readonly unknown[]>(kind: string, build: Build<Args>): Build<Args> {
  assert(!builders.has(kind), 'each kind of rejection is defined once');
  builders.set(kind, build);
  return (...args) => storedAs({ kind, args }, build(...args));
}

/** The same rejection, attributed to one part of a command. Nested parts form a path: `commands[1].rows[7]`. */
export function within(part: string, error: KernelError): KernelError {
  const stored = storedForm(error);
  const at = error.at === undefined ? part : `${part}.${error.at}`;
  const attributed = { ...error, message: `${part}${error.at === undefined ? ': ' : '.'}${error.message}`, at };
  return stored === undefined ? attributed : storedAs({ kind: stored.kind, args: stored.args, at }, attributed);
}

const damaged = 'the command was rejected, but the stored reason is damaged; send it again as a new command';

/**
 * Builds the error for a stored rejection. Never throws: damaged state must not stop a replica before the comparison
 * with its peers repairs it.
 */
export function restoreRejection({ kind, args, at }: StoredRejection): KernelError {
  try {
    const build = builders.get(kind) as Build<readonly unknown[]>;
    const error = storedAs({ kind, args }, build(...args));
    return at === undefined ? error : within(at, error);
  } catch {
    return { code: 'StateTransitionFailed', message: damaged, retryable: false, reason: damaged };
  }
}

/** The same rejection without its row key, which can be too large for a reply. */
export function withoutKey(error: KernelError): KernelError {
  if (!('key' in error)) return error;
  const stored = storedForm(error);
  if (stored === undefined) return { ...error, key: {} };
  return restoreRejection({ ...stored, args: stored.args.map((arg) => (arg === error.key ? {} : arg)) });
}

export function storeOutcome(outcome: Outcome): StoredOutcome {
  const error = outcome.ok ? undefined : storedForm(outcome.error);
  return error === undefined ? outcome : { ok: false, error, position: outcome.position };
}

export const isStoredRejection = (error: unknown): error is StoredRejection =>
  typeof error === 'object' && error !== null && 'kind' in error;

/** The inverse of `storeOutcome`, with the messages of this release. */
export function restoreOutcome(stored: StoredOutcome): Outcome {
  if (stored.ok || !isStoredRejection(stored.error)) return stored as Outcome;
  return { ok: false, error: restoreRejection(stored.error), position: stored.position };
}
