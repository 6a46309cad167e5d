import type { CommandInput, KernelError } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import { type ClusterClient, type CommandEnd, mustRepeat } from '../clients/cluster-client.ts';

/**
 * The most attempts at one mutation before it counts as starved. A mutation sees the writes of the calls before it, so
 * it should need a retry only after a slow op or a failover.
 */
const mutationAttemptsMax = 30;

/**
 * Whether the simulated sandbox or a bad release, and not the call, has caused the error. The call has then changed
 * nothing.
 */
export const isPassing = ({ code, message }: Pick<KernelError, 'code' | 'message'>): boolean =>
  code === 'FunctionNotFound' || (code === 'FunctionFailed' && message.includes('terminated'));

/** Sends a call until it has run, as release 0.3.0 of the SDK does. Today's session does that itself. */
export function submitMutation(
  client: ClusterClient,
  command: Extract<CommandInput, { readonly type: 'Invoke' }>,
  fail: Fail,
  done: (end: CommandEnd) => void,
): void {
  const send = (attempt: number): void =>
    client.submit(command, (end) => {
      if (!mustRepeat(end)) return done(end);
      if (attempt < mutationAttemptsMax) return send(attempt + 1);
      fail('liveness', `mutation ${command.input} has not run after ${attempt} attempts`);
    });
  send(1);
}
