import { ok, type Result } from '@kimberlite/base';
import type { KernelError } from '../commands/error.ts';
import { searchLengthMax } from '../limits/limits.ts';
import type { TextSearch } from '../queries/query-types.ts';
import { isRecord } from '../values/canonical-json.ts';
import { checkMembers, checkName, invalid } from './validate-value.ts';

/** What remains when an application cuts a user's input within an emoji. */
const loneSurrogates = /[\ud800-\udfff]/gu;

export function checkSearch(value: unknown): Result<TextSearch, KernelError> {
  if (!isRecord(value)) return invalid('search', ['rule', 'must be an object with index and text']);
  const members = checkMembers(value, 'search', ['index', 'text', 'prefix']);
  if (!members.ok) return members;
  const index = checkName(value['index'], 'search.index');
  if (!index.ok) return index;
  const { text, prefix = false } = value;
  if (typeof text !== 'string' || text.length > searchLengthMax)
    return invalid('search.text', ['rule', `must be a string of at most ${searchLengthMax} characters`]);
  if (typeof prefix !== 'boolean') return invalid('search.prefix', ['flag', prefix]);
  return ok({ index: index.value, text: text.replace(loneSurrogates, ' '), ...(prefix && { prefix }) });
}
