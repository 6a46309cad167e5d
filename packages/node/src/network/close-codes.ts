import { truncateUtf8 } from '@kimberlite/node-base/truncate-utf8';

/** Why one replica refuses another. Each has its own close code, so that both sides can log it. */
export type PeerRefusalCode =
  | 'wrong-version'
  | 'wrong-cluster'
  | 'wrong-replica'
  | 'wrong-limits'
  | 'forgotten'
  | 'wrong-secret'
  | 'bad-frame'
  | 'handshake-timeout'
  | 'replaced'
  | 'stopping';

export interface PeerRefusal {
  /** The two nodes list different replicas. Set only on the refusing side. */
  readonly isGroupMismatch?: true;
  readonly code: PeerRefusalCode;
  /** States what was found, what was expected, and which key to check. */
  readonly message: string;
}

const closeCodes: { readonly [Code in PeerRefusalCode]: number } = {
  'wrong-version': 4001,
  'wrong-cluster': 4002,
  'wrong-replica': 4003,
  'wrong-limits': 4004,
  'wrong-secret': 4005,
  'bad-frame': 4006,
  'handshake-timeout': 4007,
  replaced: 4008,
  stopping: 4009,
  forgotten: 4010,
};

export const closeCodeOf = (code: PeerRefusalCode): number => closeCodes[code];

export function refusalOfCloseCode(closeCode: number): PeerRefusalCode | undefined {
  for (const [code, number] of Object.entries(closeCodes)) if (number === closeCode) return code as PeerRefusalCode;
  return undefined;
}

/** A close frame holds at most 123 bytes of reason. */
export const closeReason = (text: string): string => truncateUtf8(text, 123);
