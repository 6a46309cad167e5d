import type { KernelError } from '../commands/error.ts';
import { invalidCommand } from './invalid-input.ts';
import { stateTransitionFailed } from './reject-common.ts';
import { defineRejection } from '../commands/stored-rejection.ts';

// Rejections about a request and its stored outcome, whatever the command.

export const duplicateIdempotencyId = defineRejection(
  'duplicateIdempotencyId',
  (idempotencyId: string, firstPosition: number) => ({
    code: 'DuplicateIdempotencyId',
    message: `idempotencyId "${idempotencyId}" was used at position ${firstPosition} for a different command; use a new id for each new command`,
    retryable: false,
    idempotencyId,
    firstPosition,
  }),
);

export const foreignIdempotencyId = defineRejection(
  'foreignIdempotencyId',
  (idempotencyId: string, firstPosition: number) => ({
    code: 'DuplicateIdempotencyId',
    message: `idempotencyId "${idempotencyId}" was used at position ${firstPosition} with other rights; retry with a token for the same tables, or use a new id for a new command`,
    retryable: false,
    idempotencyId,
    firstPosition,
  }),
);

export const tableNotListed = defineRejection('tableNotListed', (tenantId: number, table: string) => ({
  code: 'PermissionDenied',
  message: `the command can reach table "${table}" through a new reference; use a token that lists that table too`,
  retryable: false,
  tenantId,
}));

export const opQueryLimitReached = defineRejection('opQueryLimitReached', () => {
  const reason = 'earlier Query commands in the same op reached the shared work limit';
  const message = `${reason}; retry, or use an ordinary query`;
  return { code: 'StateTransitionFailed', message, retryable: true, reason };
});

export const replyTooLarge = defineRejection('replyTooLarge', (bytesMax: number) => {
  const reason = `the results of this request exceed the reply limit of ${bytesMax} bytes`;
  const message = `${reason}; send the query alone or lower its limit`;
  return { code: 'StateTransitionFailed', message, retryable: false, reason };
});

export const erasedAnswer = defineRejection('erasedAnswer', () => ({
  ...stateTransitionFailed(
    'the stored result of this query was erased after a tenant was deleted; send the query again',
  ),
  retryable: true,
}));

export const erasedRejection = defineRejection('erasedRejection', (blanked: KernelError) => ({
  ...blanked,
  message: `the command was rejected with ${blanked.code} and changed nothing; the details were erased after a tenant was deleted`,
}));

/** A committed command that fails validation. Admission normally prevents this, so the details are not stored. */
export const invalidInLog = defineRejection('invalidInLog', (path: string) =>
  invalidCommand(path, 'is not valid; send it again to see the reason'),
);
