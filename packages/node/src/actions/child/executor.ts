import { unreachable } from '@kimberlite/base';
import type { Action, Functions } from '@kimberlite/functions';
import { encodeReturned, isRejection, messageLengthMax, parseInput } from '@kimberlite/functions/runtime';
import { describeThrown } from '../../containment/places.ts';
import type { FromExecutor, Job, RunEnd, Thrown, ToExecutor } from '../protocol/messages.ts';
import { RouteExchange } from './route-exchange.ts';
import { RunContext } from './run-context.ts';

/** UTF-16 units of a stack that reach the node. The frames are at its end. */
const stackLengthMax = 8192;

/** `fetch` says only "fetch failed", and has the reason as the cause. */
export function thrownOf(error: unknown): Thrown {
  const { message, stack } = describeThrown(error);
  const cause =
    error instanceof Error && error.cause instanceof Error ? `: ${describeThrown(error.cause).message}` : '';
  return { message: (message + cause).slice(0, messageLengthMax), stack: stack?.slice(-stackLengthMax) };
}

interface Running {
  readonly context: RunContext;
  exchange?: RouteExchange;
}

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
  const { result, failure } = encodeReturned(returned, 'query');
  if (failure === undefined) return { type: 'ok', json: result, seen: run.seen };
  // Work that the handler has not awaited can call a mutation until the run has finished.
  await run.finish();
  return { type: 'rejected', json: result, seen: run.seen, mayHaveWritten: run.writes > 0 };
}

/** Runs the handlers of one module's actions and routes. */
export class Executor {
  private readonly functions: Functions;
  private readonly send: (message: FromExecutor) => void;
  private readonly runs = new Map<number, Running>();
  private readonly inbox = new Set<ToExecutor>();

  constructor(functions: Functions, send: (message: FromExecutor) => void) {
    this.functions = functions;
    this.send = send;
  }

  /** Handles one message per event-loop iteration, so that many handlers that each compute briefly do not hold up the heartbeat. */
  receive(message: ToExecutor): void {
    if (this.inbox.add(message).size === 1) setImmediate(this.next);
  }

  private readonly next = (): void => {
    const message = this.inbox.values().next().value as ToExecutor;
    this.inbox.delete(message);
    if (this.inbox.size > 0) setImmediate(this.next);
    this.handle(message);
  };

  private handle(message: ToExecutor): void {
    const running = this.runs.get(message.run);
    switch (message.type) {
      case 'run':
        return void this.run(message.run, message.job);
      case 'reply':
        return running?.context.replied(message.question, message.reply);
      case 'more':
        return running?.exchange?.more();
      case 'left':
        return running?.exchange?.cancel();
      case 'abort':
        this.runs.delete(message.run);
        running?.exchange?.cancel();
        return running?.context.abort(message.message);
      default:
        return unreachable(message);
    }
  }

  private async run(run: number, job: Job): Promise<void> {
    const running: Running = { context: new RunContext(run, job, this.functions, this.send) };
    this.runs.set(run, running);
    const end = await this.callHandler(run, job, running).catch((error: unknown): RunEnd => {
      running.exchange?.cancel();
      return { type: 'failed', ...thrownOf(error) };
    });
    await running.context.finish();
    // Calls that the handler has not awaited may have moved the position.
    const { seen } = running.context;
    if (this.runs.delete(run)) this.send({ type: 'ended', run, end: 'seen' in end ? { ...end, seen } : end });
  }

  private async callHandler(run: number, { name, input }: Job, running: Running): Promise<RunEnd> {
    const definition = this.functions[name];
    const { context } = running;
    if (definition?.kind === 'action' && typeof input === 'string') return runAction(definition, input, context);
    if (definition?.kind !== 'route' || typeof input === 'string')
      return { type: 'notRun', message: `a reload has removed "${name}"` };
    const exchange = (running.exchange = new RouteExchange(input, (part) => this.send({ run, ...part })));
    await exchange.respond(await definition.handler({ params: input.params, ...context.context }, exchange.request()));
    return { type: 'ok', json: '', seen: context.seen };
  }
}
