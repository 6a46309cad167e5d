// The child process that runs a node's actions and routes. Its arguments are the node's process id and its memory limit in bytes.
import { once } from 'node:events';
import { assert } from '@kimberlite/base';
import { loadFunctions } from '../../functions/load-functions.ts';
import { heartbeatMs } from '../protocol/limits.ts';
import type { FromChild, Load, ToExecutor } from '../protocol/messages.ts';
import { Executor, thrownOf } from './executor.ts';
import { startGuardThread } from './guard-thread.ts';

/** Uncaught errors that are reported between two heartbeats, so that a loop of them cannot flood the node. */
const uncaughtMax = 5;

const sendToNode = process.send?.bind(process);
assert(sendToNode !== undefined, 'a node starts this process with a channel');
// Libraries that find this method report to a process manager through it.
delete process.send;
const send = (message: FromChild): void => void sendToNode(message, () => {});

const guard = startGuardThread(Number(process.argv[2]), Number(process.argv[3]));
const guarded = once(guard, 'online');
guard.on('exit', () => process.exit(1));

let uncaught = 0;
function report(error: unknown): void {
  if (++uncaught <= uncaughtMax) send({ type: 'uncaught', error: thrownOf(error) });
}
// One forgotten `await` must not end every other run.
process.on('uncaughtException', report).on('unhandledRejection', report);
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});

function heartbeat(): void {
  uncaught = 0;
  send({ type: 'heartbeat' });
}

process.once('message', async ({ path, texts }: Load) => {
  try {
    await guarded;
    const executor = new Executor((await loadFunctions(path, texts)).functions, send);
    process.on('message', (message: ToExecutor) => executor.receive(message));
    setInterval(heartbeat, heartbeatMs);
    heartbeat();
  } catch (error) {
    send({ type: 'unloadable', message: thrownOf(error).message });
  }
});
