import { unreachable } from '@kimberlite/base';
import { YoungMap } from '@kimberlite/base/internal';
import { KimberliteError } from '@kimberlite/client/internal';
import { type Action, type Functions, reject, type RouteContext } from '@kimberlite/functions';
import { encodeReturned, isRejection, messageLengthMax, parseInput } from '@kimberlite/functions/runtime';
import { describeThrown } from '../../containment/places.ts';
import type { Job, RunEnd, SentFromExecutor, Thrown, ToExecutor } from '../protocol/messages.ts';
import { IdleWatch } from './idle-watch.ts';
import { RouteExchange } from './route-exchange.ts';
import { RunContext } from './run-context.ts';
import type { Spool } from './spool.ts';

/** UTF-16 units of a stack that reach the node. The frames are at its end. */
const stackLengthMax = 8192;
/** How long handlers run before the process sends their messages and its heartbeat. */
const sliceMs = 2;

/**
 * Describes an error together with its cause. `fetch`, for example, says only "fetch failed" and has the reason as the
 * cause.
 */
export function thrownOf(error: unknown): Thrown {
  const { message, stack } = describeThrown(error);
  const cause =
    error instanceof Error && error.cause instanceof Error ? `: ${describeThrown(error.cause).message}` : '';
  return { message: (message + cause).slice(0, messageLengthMax), stack: stack?.slice(-stackLengthMax) };
}

interface Running {
  readonly context: RunContext;
  readonly exchange: RouteExchange | undefined;
}

/**
 * Whether a route's handler seems to be waiting for an event. Waiting for the cluster does not count, or every route
 * would look like a long poll during a failover.
 */
const isWaiting = (run: Running | undefined): boolean => run?.exchange?.isQuiet === true && !run.context.isCalling;

async function runAction(action: Action, text: string, run: RunContext): Promise<RunEnd> {
  const input = parseInput(action.input, text);
  if (!input.ok) return { type: 'refused', ...input.error };
  let returned: unknown;
  try {
    returned = await action.handler(run.context, input.value as never);
  } catch (error) {
    if (!isRejection(error)) throw error;
    returned = error;
  }
  return endWith(returned, run);
}

async function endWith(returned: unknown, run: RunContext): Promise<RunEnd> {
  const { result, failure } = encodeReturned(returned, 'query');
  if (failure === undefined) return { type: 'ok', json: result, seen: run.seen };
  // Wait for calls that the handler has not awaited before reading `run.writes`, because they may be mutations.
  await run.finish();
  return { type: 'rejected', json: result, seen: run.seen, mayHaveWritten: run.writes > 0 };
}

/** Runs the handlers of one module's actions and routes. */
export class Executor {
  private readonly functions: Functions;
  private readonly send: (message: SentFromExecutor) => void;
  private readonly runs = new YoungMap<number, Running>();
  private readonly inbox: ToExecutor[] = [];
  private readonly spool: Spool;
  private readonly idle = new IdleWatch(
    (run) => isWaiting(this.runs.get(run)),
    (run) => this.send({ type: 'idle', run }),
  );
  private sliceEndMs = 0;

  constructor(functions: Functions, send: (message: SentFromExecutor) => void, spool: Spool) {
    this.spool = spool;
    this.functions = functions;
    this.send = send;
  }

  receive(message: ToExecutor): void {
    // Cancel an aborted run's response without waiting for the inbox. That frees memory, which the queued runs may
    // need.
    if (message.type === 'abort') this.runs.get(message.run)?.exchange?.cancel();
    if (this.inbox.push(message) === 1) setImmediate(this.beginSlice);
  }

  private readonly beginSlice = (): void => {
    this.sliceEndMs = performance.now() + sliceMs;
    this.next();
  };

  private readonly next = (): void => {
    if (performance.now() > this.sliceEndMs) return void setImmediate(this.beginSlice);
    const message = this.inbox.shift() as ToExecutor;
    // Continue only after all microtasks have run, so that the slice also counts what a handler does after an `await`.
    // A `nextTick` that is scheduled from a microtask runs at that point.
    if (this.inbox.length > 0) void Promise.resolve(this.next).then(process.nextTick);
    this.handle(message);
  };

  private handle(message: ToExecutor): void {
    const running = this.runs.get(message.run);
    switch (message.type) {
      case 'run':
        return void this.run(message);
      case 'body':
        return running?.exchange?.received(message.payload);
      case 'returned':
        return running?.context.replied(message.question, message);
      case 'reply':
        return running?.context.replied(message.question, message.reply);
      case 'more':
        return running?.exchange?.more();
      case 'left':
        return running?.exchange?.cancel();
      case 'abort':
        this.runs.delete(message.run);
        this.idle.delete(message.run);
        running?.exchange?.cancel();
        return running?.context.abort(message.message);
      default:
        return unreachable(message);
    }
  }

  private async run({ run, job, origin, payload: body }: Extract<ToExecutor, { type: 'run' }>): Promise<void> {
    const context = new RunContext(run, job, this.functions, this.send);
    // Sign-in builds its links from this origin. A route replaces it with the origin of its request.
    if (origin !== undefined) Object.assign(context.context, { origin });
    const exchange =
      typeof job.input === 'string' ? undefined : new RouteExchange(run, job.input, body, this.send, this.spool);
    const running = { context, exchange };
    this.runs.set(run, running);
    if (exchange !== undefined) this.idle.add(run);
    let end: RunEnd;
    try {
      end = (await this.callHandler(job, running)) ?? { type: 'ok', json: '', seen: context.seen };
    } catch (error) {
      exchange?.cancel();
      const isRejected =
        exchange !== undefined && error instanceof KimberliteError && context.rejections?.has(error) === true;
      // Pass on only the code of an uncaught rejection. Its details stay out, because the query may be internal or have
      // run with another token.
      end = isRejected
        ? await endWith(reject(String(error.details['code'])), context)
        : { type: 'failed', ...thrownOf(error) };
    }
    this.idle.delete(run);
    await context.finish();
    // Update the position that the run has seen, which calls that the handler did not await may have advanced.
    if ('seen' in end) end = { ...end, seen: context.seen };
    const last = end.type === 'ok' ? exchange?.last() : undefined;
    if (this.runs.delete(run)) this.send(last ? Object.assign(last, { end }) : { type: 'ended', run, end });
  }

  /**
   * Runs the job's handler. Resolves with how the run ended, or with undefined for a route that has returned a
   * response.
   */
  private callHandler({ name, input, address }: Job, { context, exchange }: Running): Promise<RunEnd | void> {
    const definition = this.functions[name];
    if (definition?.kind === 'action' && typeof input === 'string') return runAction(definition, input, context);
    if (definition?.kind !== 'route' || typeof input === 'string' || exchange === undefined)
      return Promise.resolve({ type: 'notRun', message: `a reload has removed "${name}"` });
    // Remove any `#port` from the address. The node appends it to tell connections apart when a proxy names no caller.
    const own: RouteContext = Object.assign(context.context, {
      params: input.params,
      origin: input.origin,
      address: address?.split('#')[0],
    });
    return Promise.resolve(definition.handler(own, exchange.source.request())).then((response) =>
      exchange.respond(response, !context.isCalling),
    );
  }
}
