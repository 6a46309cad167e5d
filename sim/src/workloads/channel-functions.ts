import { channel, type Functions, guard, mutation, query, reject, z } from '@kimberlite/functions';
import type { SimSandbox } from '../environment/sandbox.ts';

export const memberTable = 'members';
/** Has a row for each message, so that a mutation that publishes also changes a live result. */
export const saidTable = 'said';

export type ChannelStep =
  /** Publishes a number that no other step has. */
  | { readonly type: 'say'; readonly room: number; readonly number: number }
  | { readonly type: 'add' | 'remove'; readonly room: number; readonly user: string }
  | { readonly type: 'reject' };

/**
 * The channel `room`, the query `tally`, which counts a room's messages, and the mutation `post`. The first two are
 * only for members. The mutation returns its steps, so that they are in the log.
 */
export function channelFunctions(sandbox: SimSandbox): Functions {
  const inRoom = z.object({ room: z.int() });
  const isMember = guard(({ tx, caller }, { room }: { room: number }) =>
    tx.table(memberTable).get({ room, user: caller.id }) === null ? reject('NotAMember') : undefined,
  );
  const room = channel(inRoom, { message: z.int(), presence: z.int(), guard: isMember });
  return {
    room,
    tally: query(
      inRoom,
      ({ tx }, where) => tx.table(saidTable).query({ where, aggregates: { n: 'count' } }).rows[0]?.n,
      {
        guard: isMember,
      },
    ),
    post: mutation(z.custom<readonly ChannelStep[]>(), ({ tx }, steps) => {
      for (const step of steps) {
        sandbox.mayTerminate();
        if (step.type === 'reject') return reject('Refused');
        if (step.type === 'say') {
          tx.table(saidTable).insert({ room: step.room });
          tx.channel(room, { room: step.room }).publish(step.number);
        } else if (step.type === 'add') tx.table(memberTable).upsert({ room: step.room, user: step.user });
        else tx.table(memberTable).deleteWhere({ room: step.room, user: step.user });
      }
      return steps;
    }),
  };
}
