import { ownSubject } from '../directory/directory-login.ts';
import type { Member } from './members.ts';

/**
 * A token that was seen this recently counts as in use. A node notes the token of each open connection and backup
 * stream about once a second.
 */
const connectedMs = 2500;
/** The most token subjects that a message lists by name. It gives only the number of the rest. */
const namedMax = 10;

/** By subject, the time since any member last saw a token of these keys. */
function lastUses(members: readonly Member[], fingerprints: readonly string[]): ReadonlyMap<string | null, number> {
  const uses = members.flatMap(({ tokenKeys }) => fingerprints.flatMap((each) => tokenKeys?.uses[each] ?? []));
  const latestLast = uses.toSorted((a, b) => b.usedAgoMs - a.usedAgoMs);
  return new Map(latestLast.map(({ subject, usedAgoMs }) => [subject, usedAgoMs]));
}

function describeAge(ms: number): string {
  if (ms < connectedMs) return 'is in use now';
  const seconds = Math.round(ms / 1000);
  const age =
    seconds < 120
      ? `${seconds} s`
      : seconds < 7200
        ? `${Math.round(seconds / 60)} min`
        : `${Math.round(seconds / 3600)} h`;
  return `was last used ${age} ago`;
}

export interface KeyChange {
  readonly oldFingerprints: readonly string[];
  readonly newFingerprints: readonly string[];
}

/**
 * Describes the subjects that still depend on an unexpired token of the old signing key. A subject does if it is using
 * such a token now, or has used one more recently than a token of the new key.
 * @param replaced A subject whose token the rotation itself replaced, so that its earlier uses do not count.
 */
export function oldTokensInUse(
  members: readonly Member[],
  keys: KeyChange,
  replaced: { readonly subject: string; readonly agoMs: number },
): readonly string[] {
  const renewed = lastUses(members, keys.newFingerprints);
  const movedAgoMs = (subject: string | null): number =>
    Math.min(renewed.get(subject) ?? Infinity, subject === replaced.subject ? replaced.agoMs : Infinity);
  const remaining = [...lastUses(members, keys.oldFingerprints)]
    .filter(([subject, agoMs]) => subject !== ownSubject && (agoMs < connectedMs || agoMs < movedAgoMs(subject)))
    .toSorted(([, a], [, b]) => a - b);
  const named = remaining.slice(0, namedMax).map(([subject, agoMs]) => {
    const holder = subject === null ? 'without a subject' : `for ${JSON.stringify(subject)}`;
    return `A token of the old key ${holder} ${describeAge(agoMs)}.`;
  });
  return remaining.length > namedMax
    ? [...named, `${remaining.length - namedMax} more subjects have such tokens.`]
    : named;
}
