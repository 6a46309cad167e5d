const unitBytes = { KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 } as const;

const roundings = {
  up: Math.ceil,
  down: Math.floor,
  nearest: Math.round,
  tenths: (amount: number): string => amount.toFixed(1),
} as const;

export interface SizeFormat {
  /** @default 'MiB' */
  readonly unit?: keyof typeof unitBytes;
  /** Round what is needed up and what is available down, so that a reader can act on the number. @default 'up' */
  readonly round?: keyof typeof roundings;
  /** @default true */
  readonly showsUnit?: boolean;
}

/** A number of bytes as text for a message, such as `12 MiB`. */
export function formatSize(bytes: number, { unit = 'MiB', round = 'up', showsUnit = true }: SizeFormat = {}): string {
  const amount = roundings[round](bytes / unitBytes[unit]);
  return showsUnit ? `${amount} ${unit}` : `${amount}`;
}
