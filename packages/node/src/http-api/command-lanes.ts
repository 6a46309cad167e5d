import { assert, err, isInForce, ok } from '@kimberlite/base';
import type { EncodedCommand, Sender } from '@kimberlite/client/embedded';
import type { ErrorReport } from '@kimberlite/node-base/answers';
import { Slots } from '@kimberlite/node-base/slots';
import { largeBatchesMax } from '../callers/http-limits.ts';
import type { Fleet } from '../fleet/fleet.ts';
import type { Gateway } from '../gateway/gateway.ts';
import { CommandQueue, type Job, timedOut } from './command-queue.ts';

export interface CommandLanesOptions {
  readonly gateway: Gateway;
  readonly fleet: Fleet;
  readonly versionInForce: () => number;
}

/** The name of the queue for a command that a tenant's move affects. Undefined for any other command. */
function moveOf(fleet: Fleet, { tenantId, isRevocation }: EncodedCommand): string | undefined {
  if (isRevocation === true && fleet.hasLeavingTenant) return 'revocations';
  const record = fleet.recordOf(tenantId);
  if (record === undefined || record.phase === 'arrived') return undefined;
  return record.phase === 'moved' ? `cluster ${record.cluster}` : `tenant ${tenantId}`;
}

/**
 * Keeps a separate command queue (a lane) for each token and tenant with running requests. A tenant that is paused for
 * a move, or whose cluster is unreachable, then delays no other.
 */
export class CommandLanes {
  private readonly options: CommandLanesOptions;
  private readonly lanes = new Map<string, { readonly queue: CommandQueue; jobs: number }>();
  private readonly slots = { staying: new Slots(largeBatchesMax), moving: new Slots(largeBatchesMax) };

  constructor(options: CommandLanesOptions) {
    this.options = options;
  }

  /**
   * Runs a job's commands in order. Those of a moving or moved tenant go through another queue, and no order holds
   * between queues or clusters. The job is therefore cut into stretches, each of which waits for the one before.
   */
  async run(sender: Sender, job: Job): Promise<ErrorReport | null> {
    const { fleet, gateway } = this.options;
    const { commands } = job;
    for (let from = 0, to = 0; from < commands.length; from = to) {
      const first = commands[from] as EncodedCommand;
      const move = moveOf(fleet, first);
      const continues = (next: EncodedCommand): boolean =>
        (next.tenantId === first.tenantId && next.isRevocation === first.isRevocation) ||
        (move ?? moveOf(fleet, next)) === undefined;
      while (to < commands.length && continues(commands[to] as EncodedCommand)) to += 1;
      const stretch = to - from === commands.length ? job : { ...job, commands: commands.slice(from, to) };
      const name = JSON.stringify([sender.token, sender.isEncrypted, move ?? (gateway.isDirect && first.tenantId)]);
      const lane = this.lanes.get(name) ?? { queue: this.open(sender, name, move !== undefined), jobs: 0 };
      this.lanes.set(name, lane);
      lane.jobs += 1;
      const notRun = await lane.queue.run(stretch).finally(() => --lane.jobs === 0 && this.lanes.delete(name));
      if (notRun !== null) return notRun;
      if (to < commands.length && performance.now() >= job.deadlineMs) return timedOut;
    }
    return null;
  }

  private open(sender: Sender, name: string, isMoving: boolean): CommandQueue {
    const { gateway, versionInForce } = this.options;
    return new CommandQueue({
      slots: isMoving ? this.slots.moving : this.slots.staying,
      canChain: () => isInForce('chained-commands', versionInForce()),
      send: async (command, deadlineMs) => {
        const result = await gateway.command({ sender, tenantId: command.tenantId, deadlineMs }, name, command);
        assert(result.type !== 'answer', 'a command has an outcome');
        return result.type === 'failure' ? err(result.failure) : ok(result.outcome);
      },
    });
  }
}
