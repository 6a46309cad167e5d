import { finishRestore, type KernelState } from '@kimberlite/kernel';
import { type Applied, type AppliedRequest, systemClient } from '@kimberlite/vsr';
import { decodeCommands, encodeOutcomes, pack } from '@kimberlite/wire/internal';
import { z } from 'zod';

// The first command of a restored cluster. It carries the primary's wall clock because the op's timestamp will not do:
// when the backup's time is in the future, every restore of it continues from the same timestamp.

const type = 'FinishRestore';
const body = z.tuple([z.object({ type: z.literal(type), clockUs: z.number().int().nonnegative() })]);

export const firstCommand = (state: KernelState): ((clockUs: number) => Uint8Array) | null =>
  state.restored?.isPending === true ? (clockUs) => pack([{ type, clockUs }]) : null;

/** Applies a restored cluster's `FinishRestore` command. Returns null if the request is any other command. */
export function applyFirstCommand(state: KernelState, request: AppliedRequest): Applied<KernelState, never> | null {
  if (request.client !== systemClient || (state.restored?.cluster ?? null) === null) return null;
  const commands = decodeCommands(request.body);
  const command = commands.ok ? body.safeParse(commands.value).data?.[0] : undefined;
  if (command === undefined) return null;
  return { state: finishRestore(state, command.clockUs), reply: encodeOutcomes([], false), effects: [] };
}
