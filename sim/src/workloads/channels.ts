import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import { encodeValue } from '@kimberlite/client/internal';
import type { CommandInput } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import type { ClusterClient, CommandEnd } from '../clients/cluster-client.ts';
import { subscriberUsers } from '../clients/viewers.ts';
import { type ChannelStep, memberTable, saidTable } from './channel-functions.ts';
import { submitMutation } from './function-calls.ts';
import { Setup } from './setup.ts';

export const channelTenant = 100_011;
export const channelRooms: readonly number[] = [1, 2];

const tenantId = channelTenant;

/** The generated id is rejected until protocol version 3 is in force, which mutations need too. */
const setup: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId, name: 'rooms' },
  {
    type: 'CreateTable',
    tenantId,
    table: memberTable,
    columns: { room: 'int', user: 'text' },
    primaryKey: ['room', 'user'],
  },
  {
    type: 'CreateTable',
    tenantId,
    table: saidTable,
    columns: { id: { type: 'int', generated: 'id' }, room: 'int' },
    primaryKey: ['id'],
  },
];

/** The share of runs whose history is sometimes too short for a subscriber that was away. */
const trimmingRunsRate = 0.3;
/** The share of such a run's steps that set the retention, and the sizes that they choose from. */
const retentionRate = 0.05;
const retainedBytes = [0, 2_048, 1_048_576];
const deployRate = 0.02;

export interface ChannelsOptions {
  readonly random: RandomState;
  readonly answered: () => void;
  /** Makes every node load its module again. */
  readonly deploy: () => void;
  readonly fail: Fail;
}

/** Mutations that publish to guarded rooms and change their members, for the `channels` checker. */
export class Channels {
  readonly setup: Setup;
  /** The position of the latest acknowledged command after the setup, or null before the first. */
  acknowledged: number | null = null;
  private readonly options: ChannelsOptions;
  private readonly trims: boolean;
  private lastNumber = 0;

  constructor(options: ChannelsOptions) {
    this.options = options;
    this.setup = new Setup(setup, options.random);
    this.trims = randomChance(options.random, trimmingRunsRate);
  }

  step(client: ClusterClient, done: () => void): void {
    const { random, deploy, answered, fail } = this.options;
    if (!this.setup.isDone) return this.setup.step(client, done);
    const ended = (end: CommandEnd): void => {
      if (end.type === 'outcome') {
        this.acknowledged = Math.max(this.acknowledged ?? 0, end.outcome.position);
        answered();
      }
      done();
    };
    if (this.trims && randomChance(random, retentionRate))
      return client.submit({ type: 'SetRetention', tenantId, retainBytes: randomPick(random, retainedBytes) }, ended);
    if (randomChance(random, deployRate)) deploy();
    const steps = Array.from({ length: randomInt(random, 1, 3) }, () => this.drawStep());
    if (randomChance(random, 0.1)) steps.push({ type: 'reject' });
    submitMutation(client, { type: 'Invoke', tenantId, name: 'post', input: encodeValue(steps) }, fail, ended);
  }

  /** Adds more often than it removes, so that most subscriptions last for a while. */
  private drawStep(): ChannelStep {
    const { random } = this.options;
    const room = randomPick(random, channelRooms);
    if (randomChance(random, 0.55)) return { type: 'say', room, number: ++this.lastNumber };
    return { type: randomChance(random, 0.8) ? 'add' : 'remove', room, user: randomPick(random, subscriberUsers) };
  }
}
