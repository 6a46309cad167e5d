import type { SignIn } from '@kimberlite/base';
import { type ClientCommand, isSignedOut } from '@kimberlite/kernel';
import { accountTenant, sessions, subjects } from '../workloads/accounts.ts';
import type { Checker, Fail, World } from './checker.ts';
import { followModel } from './follow-model.ts';
import type { LedgerView } from './ledger.ts';
import type { Readable } from './reference.ts';

/** For each subject and session, the issue time in milliseconds up to which its tokens are revoked. */
type Revoked = ReadonlyMap<string, number>;

const anyToken: SignIn = { claims: '', tenantId: accountTenant, subject: null, session: null, issuedAtMs: 0 };

/**
 * Returns the subject or sessions whose tokens a command revokes. A mutation is logged only as its changed rows, so the
 * workload's mutations list the sessions in their result.
 */
function revokedBy(command: ClientCommand): { subject?: string; at?: number; sessions?: readonly string[] } {
  if (command.type === 'SignOut') return command;
  return command.type === 'Transaction' && command.result !== undefined ? JSON.parse(command.result) : {};
}

/**
 * From the position of a sign-out on, exactly the tokens that it covers are revoked. A rejected mutation revokes none.
 */
export function signOuts(world: Pick<World, 'flips'>, ledger: LedgerView, fail: Fail, readable: Readable): Checker {
  // Reuse these token objects for the whole run, as a connection does, to exercise the kernel's cache of valid tokens.
  const sessionTokens = sessions.map((session) => ({ ...anyToken, session }));
  return followModel<Revoked>(world, ledger, readable, {
    name: 'sign-outs',
    initial: new Map(),
    apply: (revoked, command, outcome) => {
      if (!outcome.ok || outcome.isReplay || Reflect.get(command, 'tenantId') !== accountTenant) return revoked;
      const { subject, at = 0, sessions: ended = [] } = revokedBy(command);
      const next = new Map(revoked);
      if (subject !== undefined) next.set(subject, Math.max(at / 1000, next.get(subject) ?? 0));
      for (const session of ended) next.set(session, Number.POSITIVE_INFINITY);
      return next;
    },
    compare: (revoked, state, replica) => {
      const subjectTokens = subjects.flatMap((subject) =>
        [0, 1].map((laterMs) => ({ ...anyToken, subject, issuedAtMs: (revoked.get(subject) ?? 0) + laterMs })),
      );
      for (const token of [...sessionTokens, ...subjectTokens]) {
        const name = token.session ?? token.subject ?? '';
        const isRevoked = token.issuedAtMs <= (revoked.get(name) ?? -1);
        if (isSignedOut(state, token) === isRevoked) continue;
        const verdict = isRevoked ? 'accepts a revoked' : 'refuses a valid';
        fail('sign-outs', `at position ${state.position} replica ${replica} ${verdict} token of ${name}`);
      }
    },
  });
}
