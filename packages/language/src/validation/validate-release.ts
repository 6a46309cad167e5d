import { ok, type Result } from '@kimberlite/base';
import type { KernelError } from '../commands/error.ts';
import type { StoreRelease } from '../commands/release-types.ts';
import { releaseRowBytesMax, releaseRowsPerCommand } from '../limits/limits.ts';
import { isRecord } from '../values/canonical-json.ts';
import { checkWhole, invalid, type Unknowns } from './validate-value.ts';

const isRowName = (value: unknown): value is string => typeof value === 'string' && /^(head|[0-9a-f]{32})$/.test(value);

const isRow = (value: unknown): value is StoreRelease['put'][number] =>
  isRecord(value) &&
  isRowName(value['name']) &&
  value['data'] instanceof Uint8Array &&
  value['data'].length <= releaseRowBytesMax;

const isListOf = <T>(value: unknown, isItem: (item: unknown) => item is T): value is readonly T[] =>
  Array.isArray(value) && value.length <= releaseRowsPerCommand && Array.from(value).every(isItem);

export function checkStoreRelease({ ifHead, put, remove }: Unknowns): Result<StoreRelease, KernelError> {
  const version = checkWhole(ifHead, 'ifHead', 0, Number.MAX_SAFE_INTEGER);
  if (!version.ok) return version;
  const rule = `must list at most ${releaseRowsPerCommand} rows, each named "head" or by 32 hex digits`;
  if (!isListOf(put, isRow))
    return invalid('put', ['rule', `${rule}, with at most ${releaseRowBytesMax} bytes of data`]);
  if (!isListOf(remove, isRowName)) return invalid('remove', ['rule', rule]);
  const rows = put.map(({ name, data }) => ({ name, data }));
  return ok({ type: 'StoreRelease', ifHead: version.value, put: rows, remove: [...remove] });
}
