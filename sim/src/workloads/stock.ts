import { type RandomState, randomChance, randomInt } from '@kimberlite/base';
import type { CommandInput, Outcome, Query, QueryAnswer } from '@kimberlite/kernel';
import type { ReadLevel } from '@kimberlite/vsr';
import type { ClusterClient, QueryEnd } from '../clients/cluster-client.ts';
import type { ReadAnywhere } from '../clients/read-anywhere.ts';
import { StockCommands, stockSchema } from './stock-commands.ts';

/** A call as its client made it, and the answer that the client received. */
export type StockCall =
  | { readonly type: 'command'; readonly command: CommandInput; readonly outcome: Outcome }
  | { readonly type: 'query'; readonly query: Query; readonly level: ReadLevel; readonly answer: QueryAnswer };

export interface StockOptions {
  readonly tenantId: number;
  readonly random: RandomState;
  readonly searchRate?: number | undefined;
  readonly readAnywhere: ReadAnywhere;
  readonly answered: (call: StockCall) => void;
}

/** The share of a writing client's steps that are queries. */
const queryRate = 0.15;
/** The share of steps that try again to create the table while the protocol version in force rejects it. */
const prematureRate = 0.2;
const schemaChangeRate = 0.04;
/** The share of new commands that have an idempotency key. */
const keyedRate = 0.12;
/** The chance that a step reuses a key, if one is waiting. */
const reuseRate = 0.5;
/** The share of acknowledged commands that are followed at once by a read at any replica. */
const readAnywhereRate = 0.2;

const withKey = (command: CommandInput, idempotencyId: string): CommandInput =>
  ({ ...command, idempotencyId }) as CommandInput;

/**
 * Guarded writes, transactions and queries on an indexed table, for the `writes`, `queries` and `at-least` checkers.
 * Each idempotency key is used a second time, by any client, for the same command or for one that differs slightly.
 */
export class Stock {
  private readonly options: StockOptions;
  private readonly commands: StockCommands;
  private readonly schema: readonly CommandInput[];
  /** The number of schema commands that are known to have succeeded. */
  private created = 0;
  /** Whether the latest schema command was rejected, as it is under protocol version 1. */
  private isPremature = false;
  private isFilled = false;
  /** A position from which the text index exists. */
  private searchableFrom: number | null = null;
  private keys = 0;
  private queries = 0;
  /** The highest position of an acknowledged command. */
  private acknowledged = 0;
  private readonly keyed: { readonly command: CommandInput; readonly idempotencyId: string }[] = [];

  constructor(options: StockOptions) {
    this.options = options;
    this.commands = new StockCommands(options.tenantId, options.random);
    this.schema = stockSchema(options.tenantId);
  }

  /**
   * Whether this workload takes the client's next step. While its table cannot be created yet, it leaves most steps to
   * the other workloads.
   */
  takesStep(): boolean {
    return !this.isPremature || randomChance(this.options.random, prematureRate);
  }

  step(client: ClusterClient, onlyReads: boolean, done: () => void): void {
    const { random, searchRate } = this.options;
    const { created } = this;
    const missing = this.schema[created];
    if (missing === undefined) {
      if (searchRate !== undefined && randomChance(random, searchRate)) return this.search(client, onlyReads, done);
      if (onlyReads || randomChance(random, queryRate)) return this.ask(client, done);
      if (randomChance(random, schemaChangeRate)) return client.submit(this.commands.schemaChange(), done);
      return this.submit(client, this.next(), done);
    }
    if (onlyReads) return done();
    client.submit(missing, (end) => {
      if (end.type === 'outcome' && this.created === created) {
        this.isPremature = !end.outcome.ok;
        if (end.outcome.ok) this.created += 1;
      }
      done();
    });
  }

  private search(client: ClusterClient, onlyReads: boolean, done: () => void): void {
    const position = this.searchableFrom;
    if (position !== null) return this.ask(client, done, this.commands.search(), { type: 'at-least', position });
    if (onlyReads) return done();
    client.submit(this.commands.textIndex(), (end) => {
      if (end.type === 'outcome' && end.outcome.ok) this.searchableFrom = end.outcome.position;
      done();
    });
  }

  private next(): CommandInput {
    const { commands, keyed } = this;
    const { random } = this.options;
    if (!this.isFilled) {
      this.isFilled = true;
      return commands.opening();
    }
    const first = randomChance(random, reuseRate) ? keyed.shift() : undefined;
    if (first !== undefined) {
      return withKey(randomChance(random, 0.5) ? first.command : commands.varied(first.command), first.idempotencyId);
    }
    const command = commands.command();
    if (!randomChance(random, keyedRate)) return command;
    const idempotencyId = `stock-${++this.keys}`;
    keyed.push({ command, idempotencyId });
    return withKey(command, idempotencyId);
  }

  private submit(client: ClusterClient, command: CommandInput, done: () => void): void {
    client.submit(command, (end) => {
      if (end.type === 'outcome') {
        this.acknowledged = Math.max(this.acknowledged, end.outcome.position);
        this.options.answered({ type: 'command', command, outcome: end.outcome });
        if (randomChance(this.options.random, readAnywhereRate)) this.readAfter(end.outcome.position);
      }
      done();
    });
  }

  private ask(client: ClusterClient, done: () => void, query = this.commands.query(), level = this.nextLevel()): void {
    const onEnd = (end: QueryEnd): void => {
      if (end.type === 'answer') this.options.answered({ type: 'query', query, level, answer: end.answer });
      done();
    };
    client.ask(query, onEnd, level);
  }

  /**
   * Alternates between linearizable and weaker read levels. The weaker levels make the SDK look for the nearest
   * replica.
   */
  private nextLevel(): ReadLevel {
    if (++this.queries % 2 === 1) return { type: 'linearizable' };
    return this.queries % 4 === 0 ? { type: 'local' } : { type: 'at-least', position: this.acknowledged };
  }

  /**
   * Reads at a random replica after an acknowledged write. Some reads ask for a position that no replica has reached,
   * so that even the primary must wait.
   */
  private readAfter(acknowledged: number): void {
    const { random, readAnywhere, answered } = this.options;
    const query = this.commands.query();
    const position = acknowledged + (randomChance(random, 0.5) ? 0 : randomInt(random, 1, 20));
    const level: ReadLevel = randomChance(random, 0.2) ? { type: 'local' } : { type: 'at-least', position };
    readAnywhere(query, level, (answer) => answered({ type: 'query', query, level, answer }));
  }
}
