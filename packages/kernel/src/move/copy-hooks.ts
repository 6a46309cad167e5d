import { err, type Result } from '@kimberlite/base';
import type { KernelError } from '../error.ts';
import { moveConflict } from '../rejections/reject-move.ts';
import type { Draft } from '../state/draft.ts';

// Placeholders until the copy exists. No part can be stored, so no copy can be activated.

export const beginJournal = (_draft: Draft, _tenantId: number): void => undefined;
export const dropMoveTables = (_draft: Draft, _tenantId: number): void => undefined;
export const finishCopy = (_draft: Draft, _tenantId: number): KernelError | undefined => undefined;
export const moveDigest = (_draft: Draft, _tenantId: number): string | null => null;
export const trimJournal = (_draft: Draft, _tenantId: number, _cursor: string): KernelError | undefined => undefined;
export const storePart = (
  _draft: Draft,
  tenantId: number,
  _from: string | null,
  _part: Uint8Array,
): Result<{ cursor: string; digest: string | null }, KernelError> =>
  err(moveConflict(tenantId, 'part', 'parts cannot be stored yet'));
