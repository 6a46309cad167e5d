import type { KernelError } from '../commands/error.ts';
import { clip } from './shown-values.ts';
import { defineRejection } from '../commands/stored-rejection.ts';
import { type Problem, problemText, problemTexts } from './validation-problems.ts';

// The rejections that validation returns. They have their own file because the SDK loads them, but not the others.

export const invalidTenantId = defineRejection('invalidTenantId', (tenantId: number | null) => ({
  code: 'InvalidTenantId',
  message: `tenantId ${tenantId === null ? 'is missing or not a finite number' : `${tenantId} is invalid`}; use an integer from 1 to 2^53-1`,
  retryable: false,
  tenantId,
}));

/** A validation failure. Only protocol version 1 stores it; later versions store `invalidInLog`. */
export const invalidField = defineRejection('invalidField', (path: string, problem: Problem) =>
  invalidCommand(path, problemText(problemTexts, problem)),
);

/**
 * An `InvalidCommand` error with free text. It has no kind under which it could be stored, so use it directly only for
 * input that never reaches the log.
 */
export const invalidCommand = (path: string, problem: string): KernelError => ({
  code: 'InvalidCommand',
  message: `${path === '' ? 'command' : clip(path)}: ${problem}`,
  retryable: false,
  path,
});
