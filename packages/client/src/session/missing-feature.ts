import { features, releaseOfVersion } from '@kimberlite/base';
import type { ChangeFilter, ClientCommand } from '@kimberlite/language';
import { type MissingFeature, needsVersion, newestFeature, unpack } from '@kimberlite/wire/client';
import type { Call } from './call-records.ts';
import { type CallFailure, failure } from './failure.ts';
import { functionsVersion, watchProgressVersion } from './feature-versions.ts';
import { awaitsUpgrade, isVersion1ColumnProblem } from './legacy/released-wording.ts';

// An older release rejects a newer feature as if it were a mistake, and its wording cannot change. The SDK recognizes
// these rejections and names the release that is needed. The error's code stays.

export const lacking = (name: string, version: number, nodeVersion: number): MissingFeature | null =>
  nodeVersion >= version ? null : needsVersion(name, version);

/** Whether any member of `value`, at any depth, passes the test. */
const has = (value: unknown, test: (name: string, member: unknown) => boolean): boolean =>
  typeof value === 'object' &&
  value !== null &&
  !(value instanceof Uint8Array) &&
  Object.entries(value).some(([name, member]) => test(name, member) || has(member, test));

const newerTenantColumn = /^(history(Bytes|From|Seconds)|idempotency(Window|Ids|Seconds))$/;

/**
 * Names the newer feature behind a rejection, for features that a node of protocol version 1 accepts in validation and
 * rejects only when it checks the table's columns. False if there is none.
 */
function schemaFeature(sent: unknown, { code, details }: CallFailure): string | false {
  const column = String(details?.['column']);
  const hasCondition = (test: (name: string, operand: unknown) => boolean): boolean =>
    has(
      sent,
      (field, where) => field === 'where' && has(where, (name, given) => name === column && has([given], test)),
    );
  if (code === 'TypeMismatch') {
    return (
      hasCondition((_, operand) => typeof operand === 'number' && operand % 1 !== 0) && 'comparing it with a fraction'
    );
  }
  if (details?.['table'] === '$tenants') return newerTenantColumn.test(column) && 'that column';
  return column.includes('.') && hasCondition(() => true) && 'a JSON path';
}

export function findFeature(call: Call, problem: CallFailure, nodeVersion: number): MissingFeature | null {
  const isOfSchema = isVersion1ColumnProblem(problem.message);
  // `InvalidTenantId` can mean a missing feature too: protocol version 1 rejects a query of `$revocations` that way,
  // because that table belongs to tenant 0.
  if (!isOfSchema && problem.code !== 'InvalidCommand' && problem.code !== 'InvalidTenantId') return null;
  const unpacked = unpack(call.packed);
  if (!unpacked.ok) return null;
  const sent = unpacked.value as { readonly type?: unknown } | null;
  if (isOfSchema) {
    const feature = schemaFeature(sent, problem);
    return feature ? needsVersion(`${problem.message}; ${feature}`, features['rich-queries']) : null;
  }
  if (Array.isArray(sent)) return lacking('a function', functionsVersion, nodeVersion);
  const command = (call.type === 'query' ? { type: 'Query', query: sent } : sent) as ClientCommand;
  const found = newestFeature(command);
  return found && (found.version > nodeVersion || awaitsUpgrade(problem.message, nodeVersion)) ? found : null;
}

/** The feature of an encoded watch filter that a node of this version lacks, if any. */
export function missingWatchFeature(body: Uint8Array, nodeVersion: number): MissingFeature | null {
  const unpacked = unpack(body);
  if (!unpacked.ok) return null;
  if (Array.isArray(unpacked.value)) return lacking('a live call', functionsVersion, nodeVersion);
  const { topic, inbox, ...query } = unpacked.value as ChangeFilter;
  const found =
    (topic ?? inbox)
      ? needsVersion('a subscription', features.subscriptions)
      : newestFeature({ type: 'Query', query } as ClientCommand);
  return found && found.version > nodeVersion ? found : null;
}

/** The limit of nodes before protocol version 3. */
const olderWatchesMax = 1_024;

/** Explains a refused watch if the node's release allows fewer than the client has. */
export function olderWatchLimit(watches: number, nodeVersion: number): CallFailure | null {
  if (nodeVersion >= watchProgressVersion || watches <= olderWatchesMax) return null;
  const why = `This node allows ${olderWatchesMax} watches per client. Close some, or upgrade it to release 0.3.0.`;
  return failure('Overloaded', 'not-applied', why);
}

export const withMissingFeature = (problem: CallFailure, { version, message }: MissingFeature): CallFailure => ({
  ...problem,
  message,
  details: { ...problem.details, neededRelease: releaseOfVersion[version] },
});
