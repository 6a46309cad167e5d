import { toVersion1 } from './server-messages.ts';
import type { ServerMessage } from '../client/client-message.ts';

/** Removes what later versions added: clients parse strictly and close the connection on an unknown field. */
export function toVersion(version: number, messages: readonly ServerMessage[]): readonly ServerMessage[] {
  if (version > 3) return messages;
  const older = messages.map(toVersion3);
  if (version === 1) return older.map(toVersion2).map(toVersion1);
  return version === 2 ? older.map(toVersion2) : older;
}

function toVersion3(message: ServerMessage): ServerMessage {
  if (message.type === 'watch-ended' && message.reason === 'moved') return { ...message, reason: 'invalid' };
  if (message.type !== 'status') return message;
  const { stateSync: _stateSync, ...row } = message.row;
  return { ...message, row };
}

function toVersion2(message: ServerMessage): ServerMessage {
  if (message.type !== 'status') return message;
  const {
    recentHashes: _recentHashes,
    functionsHash: _functionsHash,
    memberPeers: _memberPeers,
    ...rest
  } = message.row;
  const { zone: _zone, primaryZones: _primaryZones, primaryHoldSeconds: _hold, memberZones: _zones, ...row } = rest;
  return { type: 'status', row };
}
