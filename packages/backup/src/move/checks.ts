import { formatSize } from '@kimberlite/base/internal';
import type { backupProtocol } from '@kimberlite/node';

/** What a move needs to know about one node. */
export interface NodeFacts extends backupProtocol.Profile {
  readonly replica: number;
  readonly functionsHash: string | undefined;
  /**
   * How far the node's clock is ahead of this process's clock. It is a range, because the node read its clock at an
   * unknown moment of the request's round trip.
   */
  readonly leadMs: readonly [min: number, max: number];
}

type Problem = string | false;
/** Compares a node of the source with a node of the target. */
type Check = (from: NodeFacts, to: NodeFacts, tenantBytes: number) => readonly Problem[];

/**
 * How far the two clusters' clocks may differ. If the target's is behind, the tenant is unavailable until it catches
 * up. If it is ahead, the tenant's locks end early.
 */
const skewMsMax = 500;
/** Disk space needed for each byte of data, since packs can take twice the size of their data. */
const diskPerByte = 2;

const mebibytes = (bytes: number): string => formatSize(bytes, { round: 'tenths' });

const ca: Check = (from, to) => [
  to.root !== null &&
    !from.authorities.includes(to.root) &&
    "The source's clients and nodes do not trust the target's CA. Share one with `rotate ca --fleet`, or add it to their ca.pem.",
  to.root !== null &&
    from.root === null &&
    from.authorities.length > 0 &&
    'The source has a public certificate, and the target a private one. Give the target a public tlsCert.',
];

const tokens: Check = (from, to) => {
  if (to.authMode !== from.authMode)
    return [
      `authMode is ${from.authMode ?? 'off'} on the source and ${to.authMode ?? 'off'} on the target. Secure both alike.`,
    ];
  const differing = Object.keys(from.provider ?? {}).filter((key) => from.provider?.[key] !== to.provider?.[key]);
  return [
    from.tokenKeys.some((key) => !to.tokenKeys.includes(key)) &&
      "The target lacks a key of the source's authKeys. Append the source's auth-keys.pem to the target's.",
    from.audience !== to.audience && 'The clusters differ in authAudience. Give both the same.',
    differing.length > 0 &&
      `The clusters differ in ${differing.join(', ')}. Give the target the source's identity provider.`,
    from.signingKey !== null && to.signingKey === null && 'The target cannot sign users in. Set its authSigningKey.',
    // The source must accept the target's tokens, because a client logs in at the old endpoints to learn the new ones.
    to.signingKey !== null &&
      !from.tokenKeys.includes(to.signingKey) &&
      "The source would refuse the tokens that the target's actions sign. Append the target's auth-keys.pem to the source's.",
  ];
};

const visitors: Check = (from, to) => [
  from.isPublic !== to.isPublic &&
    `Only the ${from.isPublic ? 'source' : 'target'} lets visitors call the tenant. Change publicTenants, and send SIGHUP.`,
];

const origins: Check = (from, to) =>
  from.origins
    .filter((origin) => !to.origins.includes(origin))
    .map((origin) => `The target refuses web pages from ${origin}. Add it to allowedOrigins, and send SIGHUP.`);

const functions: Check = (from, to) => [
  from.functionsHash !== to.functionsHash &&
    `The functions module is ${from.functionsHash ?? 'absent'} on the source and ${to.functionsHash ?? 'absent'} on the target. Deploy the same one to all nodes.`,
];

const space: Check = (_from, { replica, budgetFreeBytes, diskSpareBytes }, bytes) => [
  budgetFreeBytes < bytes &&
    `The tenant takes ${mebibytes(bytes)}, but ${mebibytes(budgetFreeBytes)} of the target's budget is free. Raise it with SetBudget.`,
  diskSpareBytes !== null &&
    diskSpareBytes < diskPerByte * bytes &&
    `The tenant needs ${mebibytes(diskPerByte * bytes)} of disk, but the target's replica ${replica} can spare ${mebibytes(diskSpareBytes)}. Enlarge its volume.`,
];

const clock: Check = ({ leadMs: from }, { leadMs: to }) => [
  Math.max(from[0] - to[1], to[0] - from[1]) > skewMsMax &&
    `The target's time is over ${skewMsMax} ms ${to[0] < from[0] ? 'behind' : 'ahead of'} the source's. Synchronize the nodes' clocks.`,
];

const checks = { ca, tokens, visitors, origins, functions, space, clock };

export type CheckName = keyof typeof checks | 'endpoints' | 'revocations';

/** The checks that an operator may skip. None is needed to keep the tenant's data intact. */
export const checkNames = ['endpoints', ...Object.keys(checks), 'revocations'] as readonly CheckName[];

export interface CheckProblem {
  readonly check: CheckName;
  readonly message: string;
}

/** Compares every pair of nodes, because any of them may become the primary. */
export const compareNodes = (
  source: readonly NodeFacts[],
  target: readonly NodeFacts[],
  tenantBytes: number,
): CheckProblem[] =>
  Object.entries(checks).flatMap(([check, compare]) => {
    const found = new Set(source.flatMap((from) => target.flatMap((to) => compare(from, to, tenantBytes))));
    return [...found].flatMap((message) => (message === false ? [] : { check: check as CheckName, message }));
  });
