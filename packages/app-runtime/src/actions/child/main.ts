// The child process that runs a node's actions and routes. Its arguments are the node's process id and its memory limit
// in bytes.
import { once } from 'node:events';
import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { editionHas } from '@kimberlite/functions/runtime';
import { shrinkBufferPool } from '@kimberlite/node-base/buffer-pool';
import { loadFunctions } from '../../functions/load-functions.ts';
import { tapOutput } from '../../output/handler-output.ts';
import { Channel } from '../protocol/channel.ts';
import { heartbeatMs } from '../protocol/limits.ts';
import type { FromChild, Load, SentFromExecutor, ToExecutor } from '../protocol/messages.ts';
import { type Printed, PrintedSender } from '../protocol/printed.ts';
import { Executor, thrownOf } from './executor.ts';
import { startGuardThread } from './guard-thread.ts';
import { usedBytes } from './idle-watch.ts';
import { spoolLargeBodies } from './large-bodies.ts';
import { LargeReads, paceLargeReads } from './large-reads.ts';
import { installLazyBodies } from './lazy-bodies.ts';
import { Spool } from './spool.ts';

/** Uncaught errors that are reported between two heartbeats, so that a loop of them cannot flood the node. */
const uncaughtMax = 5;
/** Once this fraction of the memory limit is in use, freeing large responses forces a garbage collection. */
const collectFromShare = 1 / 3;
/**
 * The fraction of the memory limit for large reads in progress. It is small because the data is copied several times on
 * its way into a response.
 */
const largeReadsShare = 1 / 12;

shrinkBufferPool();

let executor: Executor | undefined;
const channel = new Channel<FromChild | SentFromExecutor | Printed, Load | ToExecutor>(
  new Socket({ fd: 3 }),
  (message) => (message.type === 'load' ? void load(message) : executor?.receive(message)),
);
const send = (message: FromChild | SentFromExecutor): void => channel.send(message);
// Flush at the exit, so that the results of finished runs are not lost if a handler ends the process.
process.on('exit', channel.flush);

const memoryBytes = Number(process.argv[3]);
const guard = startGuardThread(Number(process.argv[2]), memoryBytes);
const guarded = once(guard, 'online');
guard.on('exit', () => process.exit(1));

let uncaught = 0;
function report(error: unknown): void {
  if (++uncaught <= uncaughtMax) send({ type: 'uncaught', error: thrownOf(error) });
}
// Report uncaught errors instead of exiting, so that one forgotten `await` does not end every other run.
process.on('uncaughtException', report).on('unhandledRejection', report);
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});

const output = new PrintedSender((message) => {
  channel.send(message);
  // Send the output at once, because the handler may go on to block this process until it is killed.
  channel.flush();
});
tapOutput(output.print);

function heartbeat(): void {
  output.heartbeat();
  uncaught = 0;
  send({ type: 'heartbeat' });
  channel.flush();
}

/**
 * Called when many bytes have become garbage. A burst of responses can keep the process from reaching its event loop,
 * where V8 would collect them and heartbeats would be sent.
 */
function freed(): void {
  channel.flush();
  // Once the channel's pipe is full, its messages wait for the event loop. This heartbeat therefore has a pipe of its
  // own.
  try {
    writeSync(4, '.');
  } catch {
    // Ignore the error: either the node has exited, or the pipe is full of heartbeats that it has yet to read.
  }
  if (usedBytes() < collectFromShare * memoryBytes) return;
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
}

async function load({ path, texts, spoolDirectory }: Load): Promise<void> {
  try {
    await guarded;
    installLazyBodies();
    const { functions } = await loadFunctions(path, texts);
    const spool = new Spool({ directory: spoolDirectory, memoryBytes, freed });
    if (editionHas(functions, 'paced-routes')) {
      spoolLargeBodies(spool);
      paceLargeReads(new LargeReads(Math.floor(largeReadsShare * memoryBytes), (bytes) => spool.noteGarbage(bytes)));
    }
    executor = new Executor(functions, send, spool);
    setInterval(heartbeat, heartbeatMs);
    heartbeat();
  } catch (error) {
    send({ type: 'unloadable', message: thrownOf(error).message });
  }
}
