import { convertInput, encodeValue, type TableDefinition, untyped } from '@kimberlite/client/internal';
import type { CallTiming } from '../context.ts';
import type { Mutation, Query } from '../definition.ts';
import { nextCronTime } from './cron.ts';
import { parseInput } from './parse-input.ts';
import { preparedTable } from './prepared-table.ts';
import type { Session } from './session.ts';
import { TableHandle } from './table-handle.ts';

export type FindFunction = (name: string) => Mutation | Query | undefined;

/** A handler's `tx`. `context.ts` has its public types. */
export class Transaction {
  readonly #session: Session;
  readonly #find: FindFunction;
  readonly #timestamp: number;

  constructor(session: Session, find: FindFunction, timestamp: number) {
    this.#session = session;
    this.#find = find;
    this.#timestamp = timestamp;
  }

  table(table: string | TableDefinition): TableHandle {
    return new TableHandle(this.#session, preparedTable(table));
  }

  publish(topic: string, message: unknown): void {
    this.#session.step(() => this.#session.write({ type: 'Publish', topic, message }));
  }

  send(inbox: string, message: unknown): void {
    this.#session.step(() => this.#session.write({ type: 'Send', inbox, message }));
  }

  cancel(timer: string): unknown {
    return this.#session.step(() => this.#session.write({ type: 'Cancel', timer }));
  }

  schedule(timer: string, timing: CallTiming, name: string, given?: unknown): unknown {
    return this.#session.step(() => {
      // Nobody would see these mistakes when the timer fires.
      const target = this.#find(name);
      if (target?.kind !== 'mutation') throw new TypeError(`schedule: the module has no mutation named "${name}"`);
      const input = encodeValue(given);
      const parsed = parseInput(target.input, input);
      if (!parsed.ok) throw new TypeError(`schedule: "${name}" would refuse its ${parsed.error}`);
      const { cron, timeZone, ...rest } = timing;
      const at = cron === undefined ? {} : { at: this.#firstTime(cron, timing) };
      const command = { ...rest, ...at, type: 'Schedule', timer, call: { name, input, cron, timeZone } };
      return this.#session.write(convertInput(command, untyped));
    });
  }

  #firstTime(cron: string, { at, afterMs, everyMs, timeZone }: CallTiming): number {
    if ((at ?? afterMs ?? everyMs) !== undefined)
      throw new TypeError('schedule: cron excludes at, afterMs and everyMs');
    const first = nextCronTime(cron, this.#timestamp, timeZone);
    if (first === null) throw new TypeError(`schedule: the cron schedule "${cron}" is never due`);
    return first;
  }
}
