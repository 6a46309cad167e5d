import type { ChannelReport, NodeChannels } from '@kimberlite/wire';
import type { Answer } from '../session/admin-client.ts';

export interface ChannelSums {
  /** Those with the most subscribers first. */
  readonly channels: readonly ChannelReport[];
  /** The replicas that did not answer, or listed only their largest channels. */
  readonly incomplete: readonly number[];
}

/** Sums each tenant's channels over the nodes. A node without the route is of a release that has no channels. */
export function sumChannels(answers: readonly (readonly [replica: number, Answer<NodeChannels>])[]): ChannelSums {
  const sums = new Map<string, ChannelReport>();
  for (const each of answers.flatMap(([, answer]) => (answer.type === 'answered' ? answer.body.channels : []))) {
    const key = `${each.tenantId} ${each.name}`;
    const { subscribers = 0, present = 0 } = sums.get(key) ?? {};
    sums.set(key, { ...each, subscribers: subscribers + each.subscribers, present: present + each.present });
  }
  const isComplete = (answer: Answer<NodeChannels>): boolean =>
    answer.type === 'answered' ? answer.body.total === answer.body.channels.length : answer.type === 'not-found';
  return {
    channels: [...sums.values()].sort(
      (a, b) => b.subscribers - a.subscribers || a.tenantId - b.tenantId || a.name.localeCompare(b.name),
    ),
    incomplete: answers.flatMap(([replica, answer]) => (isComplete(answer) ? [] : replica)),
  };
}
