import { isInForce, protocolVersion } from '@kimberlite/base';
import { version1QueryMembers, version1Quotas } from '../commands/command-definitions.ts';
import { changeBytesMax } from '../limits/limits.ts';

// What validation accepts under each protocol version, apart from the commands, operators and column types, whose
// definitions give their versions. Rejections list names in the order of these tables, and replicas hash that text.

function rulesOf(version: number) {
  /** Takes the names that each version added, and returns those up to this one. */
  const since = <const Name extends string>(added: Readonly<Record<number, readonly Name[]>>): readonly Name[] =>
    Object.entries(added).flatMap(([first, names]) => (Number(first) <= version ? names : []));
  return {
    queryMembers: since({
      1: version1QueryMembers,
      2: ['nulls'],
      3: ['having', 'with'],
      4: ['search', 'computed', 'offset'],
    }),
    searchMembers: since({ 4: ['index', 'text', 'prefix'], 5: ['match'] }),
    relatedMembers: since({ 3: ['where', 'select', 'orderBy', 'limit', 'with'], 4: ['computed', 'offset', 'count'] }),
    timeGroupMembers: since({ 3: ['column', 'unit', 'as', 'utcOffsetMinutes'], 4: ['timeZone', 'offsetChanges'] }),
    preconditionMembers: since({ 1: ['table', 'key', 'exists', 'version', 'where'], 2: ['nulls'] }),
    columnMembers: since({ 1: ['type', 'nullable', 'default'], 2: ['generated', 'lastId'], 3: ['values'] }),
    aggregateKinds: since({ 1: ['sum', 'avg', 'min', 'max'], 2: ['count', 'countDistinct'] }),
    systemTables: since({
      1: ['$tenants', '$tables', '$indexes', '$projections', '$sessions'],
      2: ['$revocations', '$timers'],
      4: ['$actions', '$moves'],
      5: ['$releases'],
      6: ['$signOuts', '$issuedIds'],
    }),
    specialColumns: since<string>({ 1: ['$version', '$expiresAt'], 2: ['*'] }),
    quotaNames: since({ 1: version1Quotas, 2: ['idempotencyWindow'] }),
    retainBytesMax: isInForce('tenant-limits', version) ? Number.MAX_SAFE_INTEGER : changeBytesMax,
  };
}

const byVersion: ReturnType<typeof rulesOf>[] = [];

export const rulesIn = (version: number) => (byVersion[version] ??= rulesOf(version));

export const { aggregateKinds, quotaNames, systemTables } = rulesIn(protocolVersion);
