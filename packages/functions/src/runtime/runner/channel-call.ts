import type { PresentEntry } from '@kimberlite/wire';
import type { QueryContext } from '../../context.ts';
import { isRejection, type Query } from '../../definition.ts';
import type { Call } from './call.ts';
import { checkedPresence, type ModuleChannels, type NamedChannel, roomOf, shownEntry } from './module-channels.ts';

export interface ChannelSources {
  readonly channels: ModuleChannels;
  readonly presentIn: (room: string) => readonly PresentEntry[];
}

/** Why a definition cannot be used in this way, or null. `channel` is undefined if the definition is no channel's. */
export function misuseOf({ name, part, answersAt }: Call, channel: NamedChannel | undefined): string | null {
  const needsChannel = part?.type === 'presence' || (part?.type === 'guard' && part.noteAddress !== undefined);
  if (channel === undefined) return needsChannel ? `"${name}" is a query, not a channel; follow it with live` : null;
  // Presence is not in the state, so a live query would never notice that it has changed.
  return needsChannel || answersAt !== undefined ? null : `"${name}" is a channel, not a query; subscribe to it`;
}

/** Takes the place of a channel's handler. Without a `part`, it lists who is present. */
export function runChannel(
  { channels, presentIn }: ChannelSources,
  channel: NamedChannel,
  { handler }: Query,
  { part, isInternal }: Call,
  context: QueryContext,
  parameters: unknown,
): unknown {
  if (part?.type === 'presence') return part.values.map((value) => checkedPresence(channel, value));
  const address = channel.rules.isInbox ? { inbox: context.caller.id } : channels.topicOf(channel, parameters);
  if (part?.type === 'guard') part.noteAddress?.(address);
  // An action may ask for any room. Its caller is often a timer, which is no member.
  const isTrusted = part === undefined && isInternal === true;
  // Call the whole handler, which an application may have wrapped. It returns an empty list if the guard allows.
  const verdict = isTrusted ? [] : handler(context, parameters as never);
  if (isRejection(verdict)) return verdict;
  if (!Array.isArray(verdict)) throw new TypeError("a channel's handler must not be replaced; use its guard");
  if (part !== undefined) return undefined;
  return presentIn(roomOf(context.tenantId, address)).map(shownEntry);
}
