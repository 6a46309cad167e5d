/** What has to hold in every state. */
export const alwaysProperties = {
  agreement: 'no two replicas ever commit different prepares at one op',
  'nothing-lost': 'an op committed in a view is in every log of a later view',
  'one-prepare': 'a view has at most one prepare per op',
  'never-back': 'view, log view, commit number and checkpoint on a disk never go back',
  persistence: 'no message carries a view or log view that is not in the superblock',
  'acked-durable': 'no prepare_ok for a prepare that is not on the disk',
  'never-resumed': 'a primary that restarts does not resume its view',
  'exactly-once': 'no request is executed twice, and clients receive only committed outcomes',
  'equal-state': 'replicas at the same op have the same state',
  converges: 'the replicas can converge from every state',
  assertion: 'no assertion of the replica fails',
} as const;

export type AlwaysProperty = keyof typeof alwaysProperties;

export const isAlwaysProperty = (text: string): text is AlwaysProperty => Object.hasOwn(alwaysProperties, text);

export interface Violation {
  readonly property: AlwaysProperty;
  readonly message: string;
}

/** Thrown when a property is violated, and caught by the code that ran the event. */
export class PropertyError extends Error {
  readonly property: AlwaysProperty;

  constructor(property: AlwaysProperty, message: string) {
    super(message);
    this.property = property;
  }
}

/** Situations that an exploration must reach at least once to be meaningful. The index is the property's bit. */
export const sometimesProperties = [
  'commits in view 1',
  'commits in view 2',
  'commits in view 3',
  'commits in view 4',
  'a view change commits an inherited op',
  'a nack truncates an op',
  'a restarted replica takes part again',
  'a replica is unsure of its head',
  'a request sent again is answered from the session table',
  'a faulty slot is repaired',
  'a body is repaired',
] as const;

export type SometimesProperty = (typeof sometimesProperties)[number];

export const sometimesBit = (property: SometimesProperty): number => 1 << sometimesProperties.indexOf(property);
