import { isRecord } from '@kimberlite/language/values';
import { encodeValue } from '../functions/values.ts';
import type { ListOptions } from './client-types.ts';

/**
 * A requested query: the function's name, its input, and a page size if it is followed as a list. Only `preload` sets
 * `mayLag`.
 */
export type Asked = readonly [name: string, input: unknown, pageSize?: number | undefined, mayLag?: true];

const pageSizeDefault = 20;

export const pageSizeOf = (options?: ListOptions): number => options?.pageSize ?? pageSizeDefault;

const sorted = (_name: string, value: unknown): unknown =>
  isRecord(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;

/** Equal for equal queries, whatever the order of their inputs' members. An omitted input equals `{}`. */
export const keyOf = ([name, input = {}, pageSize]: Asked): string =>
  JSON.stringify(JSON.parse(encodeValue([name, input, pageSize])), sorted);
