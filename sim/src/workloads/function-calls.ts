import { type CommandInput, isCrowdedOut, type KernelError } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import type { ClusterClient, CommandEnd } from '../clients/cluster-client.ts';

/** A mutation sees the calls before it, so it is repeated only after a slow op or a failover. More attempts mean that it starves. */
const mutationAttemptsMax = 30;

export const isTermination = ({ code, message }: Pick<KernelError, 'code' | 'message'>): boolean =>
  code === 'FunctionFailed' && message.includes('terminated');

/** Whether the simulated sandbox, and not the call, has caused the error. */
export const isPassing = (error: KernelError): boolean => isTermination(error) || isCrowdedOut(error);

export const mustRepeat = (end: CommandEnd): boolean =>
  end.type === 'outcome' &&
  !end.outcome.ok &&
  (end.outcome.error.code === 'Conflict' || isCrowdedOut(end.outcome.error));

/** Sends a call until it has run, as the SDK's function handles do. */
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
