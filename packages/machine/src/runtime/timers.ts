import { type Entries, numberKey, numberKeyLength, textKey } from './entries.ts';

// Pending timers have two entries: `name/NAME` holds the deadline, and `due/DEADLINE NAME` holds the command as JSON.

const byName = 'name/';
const byDeadline = 'due/';

export interface Timer {
  readonly name: string;
  readonly atUs: number;
  readonly command: string;
}

export function withoutTimer(timers: Entries, name: string): Entries {
  const key = textKey(name);
  const deadline = timers.get(byName + key);
  return deadline === undefined ? timers : timers.delete(byName + key).delete(byDeadline + deadline + key);
}

export function withTimer(timers: Entries, { name, atUs, command }: Timer): Entries {
  const [key, deadline] = [textKey(name), numberKey(atUs)];
  return withoutTimer(timers, name)
    .add(byName + key, deadline)
    .add(byDeadline + deadline + key, command);
}

/** The timer with the earliest deadline, or null. */
export function nextTimer(timers: Entries): Timer | null {
  const first = timers.first(byDeadline);
  if (first === undefined) return null;
  const [key, command] = first;
  const nameStart = byDeadline.length + numberKeyLength;
  return {
    name: decodeURIComponent(key.slice(nameStart)),
    atUs: Number(key.slice(byDeadline.length, nameStart)),
    command,
  };
}
