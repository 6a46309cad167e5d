import type { Reader } from '@kimberlite/kernel';
import { z } from 'zod';
import type { CallerOrVisitor } from '../../context.ts';
import { query } from '../../define-functions.ts';
import { withClaims } from '../callers/claims.ts';
import type { Call, Ending } from './call.ts';
import type { Address } from './module-channels.ts';
import { PausingReader } from './pausing-reader.ts';

/** Positions in one call. They share the time and the reads of one handler. */
const positionsMax = 64;

const subscriber = z.object({
  id: z.string(),
  role: z.enum(['visitor', 'call', 'read', 'write', 'admin']),
  issuer: z.string().nullable(),
  /** JSON text. */
  claims: z.string().nullable(),
});

const auditInput = z.object({
  name: z.string(),
  /** The channel's encoded parameters. */
  input: z.string(),
  past: z.object({ caller: subscriber, positions: z.array(z.int().min(0)).max(positionsMax) }).optional(),
});

/**
 * The built-in query `_channel`, with which a drill checks a subscription without having the module. The runner calls
 * `runAudit`.
 */
export const auditCall = query(auditInput, () => undefined, { public: true });

const denied = (result: string): Ending => ({ result, failure: 'PermissionDenied' });
const isUndecided = ({ failure }: Ending): boolean => failure !== undefined && failure !== 'FunctionRejected';

/**
 * Without `past`, returns where the channel's messages are, how guards see the caller, and the position. With it,
 * returns for each position whether the guard allows that caller on the rows of that time. It uses none of a
 * subscription's watches or kept verdicts, so it can tell whether those were right.
 */
export function runAudit(
  audit: Call,
  { name, input, past }: z.infer<typeof auditInput>,
  reader: Reader,
  run: (part: Call) => Ending,
): Ending {
  const { answersAt, caller } = audit;
  if (answersAt === undefined || !(reader instanceof PausingReader))
    return { result: '_channel cannot be followed; call it once', failure: 'InvalidCommand' };
  if (audit.listed?.includes(name) === false) return denied('this token does not list the function');
  let address: Address | null = null;
  const part = { type: 'guard', noteAddress: (found: Address): void => void (address = found) } as const;
  const runGuard = (as: CallerOrVisitor): Ending =>
    run({ ...audit, name, input, part, caller: as, isInternal: false, answersAt: undefined });
  if (past === undefined) {
    const ending = runGuard(caller);
    if (isUndecided(ending)) return ending;
    const shown = { ...caller, claims: caller.claims === undefined ? null : JSON.stringify(caller.claims) };
    return { result: JSON.stringify({ address, caller: shown, position: answersAt.position }) };
  }
  if (caller.role !== 'admin' || !audit.seesReasons)
    return denied("running a guard for another caller needs an admin token for all of the tenant's tables");
  const { claims, ...holder } = past.caller;
  const as = claims === null ? holder : withClaims(holder, claims);
  const allowed: boolean[] = [];
  for (const position of past.positions) {
    reader.at = position;
    const ending = runGuard(as);
    if (isUndecided(ending)) return ending;
    allowed.push(ending.failure === undefined);
  }
  return { result: JSON.stringify(allowed) };
}
