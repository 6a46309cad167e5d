import type { Lenient } from '@kimberlite/base';
import type { FieldError, KernelErrorCode } from '@kimberlite/language';

/** Codes for failures other than a rejection of the command or query itself. */
export type ClientErrorCode =
  /** The call exceeded `timeoutMs`. */
  | 'Timeout'
  /** The caller's AbortSignal fired. */
  | 'Aborted'
  /** A queue in the client or the primary is full. */
  | 'Overloaded'
  /** The primary's disk is full. Reads continue, and writes resume when there is space. */
  | 'DiskFull'
  /** The cluster evicted the session while the call was in flight. */
  | 'SessionEvicted'
  /** The client was closed. */
  | 'Closed'
  /** One command or query exceeds the request size limit. */
  | 'RequestTooLarge'
  /** No endpoint answered in time. */
  | 'ConnectFailed'
  /** The token is missing, invalid, expired or revoked, or the token function failed. */
  | 'Unauthenticated'
  /** The token's role, tenant or tables do not allow the call. */
  | 'PermissionDenied'
  /** A watch cannot continue without a gap: the next changes are no longer retained, or the cluster was restored. */
  | 'Resync'
  /** The node's reply was invalid or unexpected. */
  | 'ProtocolError';

/** Every value of {@link KimberliteError.code}. */
export type ErrorCode = KernelErrorCode | ClientErrorCode;

/** Whether a failed call may have changed data. It is always `not-applied` for a query. */
export type CallOutcome = 'not-applied' | 'unknown';

/** The fields of a {@link KimberliteError} as plain data. */
export interface CallFailure {
  readonly code: ErrorCode;
  readonly message: string;
  /** The same call may succeed later, and calling again cannot apply it twice. */
  readonly retryable: boolean;
  readonly outcome: CallOutcome;
  /** Position of the rejected command. */
  readonly position?: number;
  /** Fields specific to the code, such as `table` or `actualVersion`. */
  readonly details?: Readonly<Record<string, unknown>>;
}

const retryableCodes: ReadonlySet<ClientErrorCode> = new Set(['Timeout', 'Overloaded', 'DiskFull', 'SessionEvicted']);

export const failure = (code: ClientErrorCode, outcome: CallOutcome, message: string): CallFailure => ({
  code,
  message,
  outcome,
  retryable: outcome === 'not-applied' && retryableCodes.has(code),
});

export const abortedText = 'The caller aborted the call.';
export const closedText = 'The client was closed.';
export const closedFailure = (): CallFailure => failure('Closed', 'not-applied', closedText);

/** Marks the prototype of `KimberliteError` in every copy of the SDK. */
const brand = /* @__PURE__ */ Symbol.for('kimberlite.KimberliteError');

/**
 * The error of a failed call. Branch on `code`; the wording of `message` can change between releases. `instanceof` also
 * holds for the errors of another copy of the SDK, as when a framework bundles it twice.
 * @example
 * try {
 *   await patients.insert({ id: 1, name: 'Ada' });
 * } catch (error) {
 *   if (!(error instanceof KimberliteError && error.code === 'DuplicateKey')) throw error;
 * }
 */
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging -- the static block defines the merged member.
export class KimberliteError extends Error {
  override readonly name = 'KimberliteError';
  /** The kind of failure. Codes are stable across releases. */
  readonly code: ErrorCode;
  /** True if the same call may succeed later, and repeating it cannot apply it twice. */
  readonly retryable: boolean;
  /**
   * `not-applied` if this call changed nothing. `unknown` if the write may have taken effect, or still may; use an
   * `idempotencyKey` to make such writes safe to retry.
   */
  readonly outcome: CallOutcome;
  /** The position at which the cluster rejected the command; null for other failures. */
  readonly position: number | null;
  /** Fields specific to the code, such as `table` or `actualVersion`. */
  readonly details: Readonly<Record<string, unknown>>;

  constructor(from: CallFailure) {
    super(from.message);
    this.code = from.code;
    this.retryable = from.retryable;
    this.outcome = from.outcome;
    this.position = from.position ?? null;
    this.details = from.details ?? {};
  }

  static {
    Object.defineProperty(this.prototype, 'fields', {
      configurable: true,
      get(this: KimberliteError): unknown {
        return this.details['fields'] ?? [];
      },
      set(this: KimberliteError, value: unknown): void {
        Object.defineProperty(this, 'fields', { value, configurable: true, enumerable: true, writable: true });
      },
    });
    Object.defineProperty(this.prototype, brand, { value: true });
    // This is not declared as a method, so that the types of subclasses stay as they are. Subclasses inherit it, and
    // get the ordinary test.
    Object.defineProperty(this, Symbol.hasInstance, {
      configurable: true,
      value(this: { readonly prototype: object }, value: unknown): boolean {
        if (Function.prototype[Symbol.hasInstance].call(this, value)) return true;
        return Object.hasOwn(this.prototype, brand) && brand in Object(Object.getPrototypeOf(Object(value)));
      },
    });
  }

  /** Returns the error as the CLI's `--json` prints it, with `details` merged into the top level. */
  toJSON(): Readonly<Record<string, unknown>> {
    const { code, message, outcome, retryable } = this;
    return { ...this.details, code, message, outcome, retryable };
  }
}

// `fields` is declared in this merged interface so that a subclass can still declare its own `fields`, of any type, as
// a property or an accessor. Release 0.3.0 allowed that, because it had no such member.
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging
export interface KimberliteError {
  /** What a function's schema has refused in its input. It is empty for any other error. */
  readonly fields: Lenient<this, readonly FieldError[], unknown>;
}
