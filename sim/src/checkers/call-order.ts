import { isInForce } from '@kimberlite/vsr';
import type { SettledCall } from '../clients/sdk-client.ts';
import type { Checker, Fail, World } from './checker.ts';
import type { Ledger } from './ledger.ts';

/**
 * The calls of one SDK session commit in the order issued, and a linearizable read sees those issued before it. This
 * covers every workload. A mutation keeps its place only if it was issued while protocol version 4 was in force.
 */
export function callOrder({ nowUs }: Pick<World, 'nowUs'>, ledger: Pick<Ledger, 'onEntry'>, fail: Fail): Checker {
  let orderedFromUs = Number.POSITIVE_INFINITY;
  ledger.onEntry(({ request: { version = 1 } }) => {
    if (isInForce('halted-requests', version)) orderedFromUs = Math.min(orderedFromUs, nowUs());
  });
  const bySession = new Map<string, SettledCall[]>();

  const check = (calls: SettledCall[]): void => {
    let last: SettledCall | undefined;
    for (const call of calls.sort((a, b) => a.serial - b.serial)) {
      if (last !== undefined && call.position < last.position) {
        const [first, second] = [last, call].map(({ call: asked }) => JSON.stringify(asked));
        const positions = `positions ${last.position} and ${call.position}`;
        return fail('call-order', `${call.session} issued ${first} before ${second}; they took effect at ${positions}`);
      }
      if (call.kind === 'command' || (call.kind === 'mutation' && call.issuedUs > orderedFromUs)) last = call;
    }
  };

  return {
    name: 'call-order',
    callSettled: (call) => {
      const calls = bySession.get(call.session) ?? [];
      bySession.set(call.session, calls);
      calls.push(call);
    },
    ended: () => bySession.forEach(check),
  };
}
