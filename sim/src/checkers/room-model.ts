import { decodeValue } from '@kimberlite/client/internal';
import { type Outcome, returnedBy } from '@kimberlite/kernel';
import type { ChannelStep } from '../workloads/channel-functions.ts';
import { channelTenant } from '../workloads/channels.ts';
import { Timeline } from './timeline.ts';

export interface RoomMessage {
  readonly position: number;
  readonly number: number;
}

/** The members of a logged command that the model uses. Only a mutation has a `result`. */
interface Logged {
  readonly tenantId?: number;
  readonly result?: string;
}

const keyOf = (room: number, user: string): string => `${room} ${user}`;

/** The messages and the members of the rooms at each position, from the steps of the committed mutations alone. */
export class RoomModel {
  private readonly members = new Timeline<ReadonlySet<string>>(new Set());
  private readonly messages = new Map<number, RoomMessage[]>();

  /** The end of the log. */
  get position(): number {
    return this.members.end;
  }

  onCommand(position: number, { tenantId, result }: Logged, outcome: Outcome): void {
    if (tenantId !== channelTenant || result === undefined || !outcome.ok)
      return this.members.add(position, this.members.last);
    const members = new Set(this.members.last);
    const steps = decodeValue(String(returnedBy(outcome.result ?? null)[0]?.['json'])) as readonly ChannelStep[];
    for (const step of steps) {
      if (step.type === 'say') this.messages.set(step.room, [...this.of(step.room), { position, number: step.number }]);
      else if (step.type === 'add') members.add(keyOf(step.room, step.user));
      else if (step.type === 'remove') members.delete(keyOf(step.room, step.user));
    }
    this.members.add(position, members);
  }

  /** A room's messages in the order of the log. */
  of(room: number): readonly RoomMessage[] {
    return this.messages.get(room) ?? [];
  }

  /** The number of a room's messages up to a position. */
  countAt(room: number, position: number): number {
    return this.of(room).findLastIndex((message) => message.position <= position) + 1;
  }

  /** Whether the user is a member once the command at this position has committed. */
  isMember(room: number, user: string, position: number): boolean {
    return this.members.at(position)?.has(keyOf(room, user)) === true;
  }
}
