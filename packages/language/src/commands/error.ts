import type { Row } from '../values/value.ts';
import type { MovePeer } from './move-types.ts';

interface Rejection<Code extends string> {
  readonly code: Code;
  /** The problem and the fix. The wording may change between releases; match on `code`. */
  readonly message: string;
  /** True when the same command may succeed later without being changed. */
  readonly retryable: boolean;
  /** Which part of a transaction or an InsertMany this is about: `if[0]`, `commands[2]` or `commands[2].rows[7]`. */
  readonly at?: string;
}

interface InTable {
  readonly tenantId: number;
  readonly table: string;
}

/** A part of a function's input that its schema has refused. */
export interface FieldError {
  /** Such as `email` or `items.0.count`. It is empty for the input as a whole. */
  readonly path: string;
  /** The code of the zod issue, such as `too_small`. */
  readonly code: string;
  /** The schema's message, without the path. */
  readonly message: string;
}

/** Which precondition of a tenant move's step did not hold. */
export type MoveConflictReason = 'phase' | 'cursor' | 'part' | 'digest' | 'clock';

/** Why a command or query was rejected. Deterministic: every replica rejects it the same way. */
export type KernelError =
  | (Rejection<'TenantNotFound'> & { readonly tenantId: number })
  | (Rejection<'TenantAlreadyExists'> & { readonly tenantId: number })
  | (Rejection<'TenantMoved'> & { readonly tenantId: number } & MovePeer)
  | (Rejection<'TenantFrozen'> & { readonly tenantId: number })
  | (Rejection<'MoveConflict'> & { readonly tenantId: number; readonly reason: MoveConflictReason })
  | (Rejection<'InvalidTenantId'> & { readonly tenantId: number | null })
  | (Rejection<'TableNotFound'> & InTable)
  | (Rejection<'TableAlreadyExists'> & InTable)
  | (Rejection<'IndexNotFound'> & { readonly tenantId: number; readonly index: string })
  | (Rejection<'IndexAlreadyExists'> & { readonly tenantId: number; readonly index: string })
  | (Rejection<'ProjectionNotFound'> & { readonly tenantId: number; readonly projection: string })
  | (Rejection<'ColumnNotFound'> & InTable & { readonly column: string })
  | (Rejection<'ColumnAlreadyExists'> & InTable & { readonly column: string })
  | (Rejection<'TypeMismatch'> & InTable & { readonly column: string; readonly expected: string; readonly got: string })
  | (Rejection<'NotNullViolation'> & InTable & { readonly column: string; readonly key?: Row })
  | (Rejection<'CheckViolation'> &
      InTable & {
        readonly key: Row;
        /** The check that failed, or the column whose allowed values or new type exclude the row's value. */
        readonly check: string | null;
        readonly column: string | null;
      })
  | (Rejection<'ReferenceViolation'> &
      InTable & {
        /** The row of `table` that was written or deleted. */
        readonly key: Row;
        readonly reference: string;
        /** The table that has the reference, and the table that it refers to. */
        readonly child: string;
        readonly parent: string;
      })
  | (Rejection<'CascadeTooLarge'> & InTable & { readonly key: Row })
  | (Rejection<'ConstraintNotFound' | 'ConstraintAlreadyExists'> & InTable & { readonly constraint: string })
  | (Rejection<'TableBusy'> &
      InTable & {
        /** The position of the AlterTable that is in progress. */
        readonly position: number;
      })
  | (Rejection<'NumericOverflow'> & InTable & { readonly column: string })
  | (Rejection<'DuplicateKey'> & InTable & { readonly key: Row; readonly version: number })
  | (Rejection<'UniqueViolation'> & InTable & { readonly index: string; readonly key: Row })
  | (Rejection<'RowNotFound'> & InTable & { readonly key: Row })
  | (Rejection<'RowTooLarge'> & InTable & { readonly bytes: number; readonly bytesMax: number })
  | (Rejection<'PreconditionFailed'> &
      InTable & {
        readonly key: Row;
        /** 0 if the row was expected not to exist; null if any version was acceptable. */
        readonly expectedVersion: number | null;
        /** The row's version, or 0 if there is no such row. */
        readonly actualVersion: number;
      })
  | (Rejection<'QuotaExceeded'> & {
      readonly scope: 'cluster' | 'tenant';
      readonly usedBytes: number;
      readonly neededBytes: number;
      readonly limitBytes: number;
    })
  | (Rejection<'QuotaExceeded'> & {
      readonly scope: 'rows' | 'tables';
      readonly used: number;
      readonly limit: number;
    })
  | (Rejection<'QuotaExceeded'> & {
      readonly scope: 'rate';
      readonly commandsPerSecond: number;
      /** Milliseconds until the quota resets. */
      readonly retryAfterMs: number;
    })
  | (Rejection<'QuotaExceeded'> & {
      /** Earlier commands used up a shared limit. This command was not run; send it again at once. */
      readonly scope: 'batch';
    })
  | (Rejection<'DiskFull'> & { readonly scope: 'disk' })
  | (Rejection<'QueryTooExpensive'> &
      InTable & {
        /** Name of the bound that was reached. */
        readonly bound:
          | 'rowsExaminedMax'
          | 'charactersExaminedMax'
          | 'queryMemoryBytesMax'
          | 'queryReplyBytesMax'
          | 'queryRunMsMax'
          | 'rowBytesMax'
          | 'computedRowWorkMax';
        readonly limit: number;
        /** Columns of an index that would help; empty when none would. */
        readonly suggestedIndex: readonly string[];
      })
  | (Rejection<'PositionUnavailable'> & {
      /** The oldest readable position, or null if the requested one is in the future. */
      readonly oldest: number | null;
      readonly newest: number;
    })
  | (Rejection<'Conflict'> & { readonly tenantId: number; readonly table: string | null })
  | (Rejection<'FunctionRejected'> & {
      readonly tenantId: number;
      /** The code and the details that the function passed to `reject`, as JSON text. */
      readonly json: string;
    })
  | (Rejection<'FunctionFailed' | 'FunctionNotFound' | 'PermissionDenied'> & { readonly tenantId: number })
  | (Rejection<'DuplicateIdempotencyId'> & { readonly idempotencyId: string; readonly firstPosition: number })
  | (Rejection<'InvalidCommand'> & {
      /** The invalid field, such as `row.name` or `columns[2].type`. */
      readonly path: string;
      /** The release that every node needs, if the command uses a feature that is not in force. */
      readonly neededRelease?: string;
      /** Set if a function's schema has refused its input. */
      readonly fields?: readonly FieldError[];
    })
  | (Rejection<'StateTransitionFailed'> & { readonly reason: string });

export type KernelErrorCode = KernelError['code'];
