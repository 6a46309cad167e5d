import { err, ok, type Result, type Role } from '@kimberlite/base';
import { type CommandResult, type EncodedCommand, encodeJsonCommand } from '@kimberlite/client/embedded';
import {
  type Answer,
  errorAnswer,
  type ErrorReport,
  notApplied,
  refusal,
  reportOf,
  statusOf,
} from '@kimberlite/node-base/answers';
import type { Steps } from '../network/client/input-scheduler.ts';
import type { CommandQueue } from './command-queue.ts';
import { ExecResponse, tooManyResponses } from './exec-response.ts';
import { claimsOf, keyOf, withId } from './idempotency-key.ts';
import { largeLengthOf } from './large-json.ts';
import { commandsMax, encodedBytesMax } from '../callers/http-limits.ts';
import { parseBody, roleProblem, sizeProblem, tooManyCommands } from './read-body.ts';
import type { ResponseBudget } from './response-budget.ts';

// `POST /v1/exec`, from the body to the answer.

export interface ExecOptions {
  /** The protocol version in force. */
  readonly version: number;
  readonly queue: Pick<CommandQueue, 'run'>;
  /** The caller's role, if it has a verified token. */
  readonly role?: Role | undefined;
  readonly budget: ResponseBudget;
  /** Sets the size with which the budget counts this response. */
  readonly resize: (bytes: number) => void;
  /** When the request times out, as a `performance.now()` value. */
  readonly deadlineMs: number;
  /** Whether the cluster takes ClaimKey; null if that is still unknown at the deadline. */
  readonly supportsClaims: () => Promise<boolean | null>;
  /** Called with the number of commands, once it is known. */
  readonly counted?: (commands: number) => void;
}

interface Plan {
  readonly response: ExecResponse;
  /** The valid commands. */
  readonly commands: readonly EncodedCommand[];
  /** The ClaimKey commands, if the body is an array and the request has an `Idempotency-Key`. */
  readonly claims: readonly EncodedCommand[];
  /** The first command with the `Idempotency-Key` itself as its id. It is sent instead if the key cannot be claimed. */
  readonly unclaimedFirst: EncodedCommand | undefined;
}

/** Adds the commands in nested lists to `commands`, until there are too many. */
function* flatten(value: unknown, commands: unknown[]): Steps {
  if (!Array.isArray(value)) return void commands.push(value);
  for (const item of value) {
    if (commands.length > commandsMax) return;
    if (!Array.isArray(item)) commands.push(item);
    else {
      yield 0;
      yield* flatten(item, commands);
    }
  }
}

function* commandsOf(body: Buffer): Steps<Result<readonly unknown[], Answer>> {
  const parsed = yield* parseBody(body, true);
  if (!parsed.ok) return parsed;
  if (typeof parsed.value !== 'object' || parsed.value === null) {
    const example = '{"type":"CreateTenant","tenantId":1,"name":"clinic"}';
    return err(refusal(400, 'WrongUsage', `a command must be a JSON object such as ${example}`));
  }
  const commands: unknown[] = [];
  yield* flatten(parsed.value, commands);
  return commands.length > commandsMax ? err(tooManyCommands()) : ok(commands);
}

const tooManyOffsets = `with the offsets of its time zones, the body has more than ${encodedBytesMax} bytes; split it into several requests`;

/**
 * Parses the body and encodes all its commands up front, so that the parsed JSON can be garbage-collected while they
 * run.
 */
function* planOf(
  body: Buffer,
  header: string | undefined,
  { version, budget, resize, counted, role }: ExecOptions,
): Steps<Result<Plan, Answer>> {
  const given = yield* commandsOf(body);
  if (!given.ok) return given;
  counted?.(given.value.length);
  for (const command of given.value) {
    const denied = roleProblem(role, command);
    if (denied !== null) return err(denied);
  }
  const checkedKey = header === undefined ? ok(undefined) : keyOf(header, given.value);
  if (!checkedKey.ok) return checkedKey;
  const [key, count] = [checkedKey.value, given.value.length];
  const commands: EncodedCommand[] = [];
  const invalid = new Map<number, ErrorReport>();
  let encodedBytes = 0;
  for (const [i, command] of given.value.entries()) {
    const tooLarge = sizeProblem(command);
    if (tooLarge !== null) {
      invalid.set(i, tooLarge);
      continue;
    }
    yield largeLengthOf(command);
    const keyed = key === undefined ? command : withId(command, count === 1 ? key : `${key}#${i}`);
    const encoded = encodeJsonCommand(keyed, version);
    if (encoded.ok) commands.push(encoded.value);
    else invalid.set(i, reportOf(encoded.error));
    encodedBytes += encoded.ok ? encoded.value.packed.length : 0;
    if (encodedBytes > encodedBytesMax) return err(refusal(413, 'RequestTooLarge', tooManyOffsets));
  }
  const response = new ExecResponse({ count, invalid, budget, resize });
  if (!budget.admits(response.expectedBytes)) return err(errorAnswer(tooManyResponses));
  resize(response.expectedBytes);
  if (key === undefined || count < 2) return ok({ response, commands, claims: [], unclaimedFirst: undefined });
  const encodeAll = (all: readonly unknown[]): readonly EncodedCommand[] =>
    all.map((command) => encodeJsonCommand(command, version)).flatMap((encoded) => (encoded.ok ? [encoded.value] : []));
  const claims = encodeAll(yield* claimsOf(key, given.value));
  if (invalid.has(0)) return ok({ response, commands, claims, unclaimedFirst: undefined });
  yield largeLengthOf(given.value[0]);
  const [unclaimedFirst] = encodeAll([withId(given.value[0], key)]);
  return ok({ response, commands, claims, unclaimedFirst });
}

interface Claimed {
  /**
   * Whether `ClaimKey` has reserved the idempotency key. False if the cluster does not support that command, or if the
   * key was first used before it did.
   */
  readonly isClaimed: boolean;
  /**
   * The `ClaimKey` commands that failed because their tenant does not exist. The request itself may be about to create
   * it.
   */
  readonly pending: readonly EncodedCommand[];
}

function claimError({ code, message, firstPosition, ...fields }: ErrorReport): ErrorReport {
  // Report the request as not applied even if the claim's own outcome is unknown, because no command has run yet.
  if (code !== 'DuplicateIdempotencyId') {
    const isTransient = fields.retryable || code === 'Unavailable';
    return {
      ...fields,
      ...notApplied(
        code,
        `no command was run, because the Idempotency-Key could not be checked: ${message}`,
        isTransient,
      ),
    };
  }
  const reused = `the Idempotency-Key was used at position ${firstPosition} with a different body, so no command was run; use a new key for each new request`;
  return { ...fields, firstPosition, code, message: reused };
}

async function claim(claims: readonly EncodedCommand[], options: ExecOptions): Promise<Result<Claimed, ErrorReport>> {
  const { queue, deadlineMs, supportsClaims } = options;
  const isSupported = await supportsClaims();
  if (isSupported === null) return err(notApplied('Timeout', 'the primary cannot be reached; try again', true));
  if (!isSupported) return ok({ isClaimed: false, pending: [] });
  const results: CommandResult[] = [];
  const notRun = await queue.run({ commands: claims, deadlineMs, settled: (some) => results.push(...some) });
  const pending: EncodedCommand[] = [];
  let isClaimed = true;
  for (const [i, result] of results.entries()) {
    if (result.ok) isClaimed &&= result.value.result === undefined;
    // The primary does not know ClaimKey: the protocol upgrade that seemed imminent has not happened.
    else if (result.error.code === 'InvalidCommand') isClaimed = false;
    else if (result.error.code === 'TenantNotFound') pending.push(claims[i] as EncodedCommand);
    // Ignore `PermissionDenied` here. A token that may not claim a key in a tenant may not write there either, so each
    // of its commands reports the denial.
    else if (result.error.code !== 'PermissionDenied') return err(claimError(reportOf(result.error)));
  }
  return notRun === null ? ok({ isClaimed, pending }) : err(notRun);
}

async function run({ response, commands, claims, unclaimedFirst }: Plan, options: ExecOptions): Promise<Answer> {
  const { queue, deadlineMs } = options;
  const claimed = claims.length === 0 ? ok({ isClaimed: true, pending: [] }) : await claim(claims, options);
  if (!claimed.ok) return { ...response.finish(claimed.error), status: statusOf(claimed.error) };
  const { isClaimed, pending } = claimed.value;
  const notRun = await queue.run({
    commands: isClaimed || unclaimedFirst === undefined ? commands : commands.with(0, unclaimedFirst),
    deadlineMs,
    settled: response.add,
    objection: response.objection,
  });
  await queue.run({ commands: pending, deadlineMs, settled: () => {} });
  return response.finish(notRun);
}

/**
 * Serves `/v1/exec`. The commands keep running if the caller disconnects, because cancelling them would apply an
 * arbitrary part of an array.
 */
export function* exec(body: Buffer, idempotencyKey: string | undefined, options: ExecOptions): Steps<Promise<Answer>> {
  const plan = yield* planOf(body, idempotencyKey, options);
  return plan.ok ? run(plan.value, options) : Promise.resolve(plan.error);
}
