import { type RandomState, randomInt, randomPick } from '@kimberlite/base';
import { type CommandInput, type MoveAnswer, type MoveRequest, type MoveStatus, readPart } from '@kimberlite/kernel';
import { SdkClient } from '../clients/sdk-client.ts';
import type { Cluster } from '../environment/cluster.ts';

/** The first client number of the movers, above those of the workload's clients and watchers. */
const firstClientNumber = 10_000;
const timeoutUs = 1_500_000;
/** The longest delay between reading a part of the tenant's data at the source and delivering it to the mover. */
const partDelayUsMax = 5_000;

export type Answered = (answer: MoveAnswer) => void;

/** How the movers of one tenant reach one cluster. */
export class MoverLinks {
  readonly cluster: Cluster;
  readonly client: SdkClient;
  private readonly tenantId: number;
  private readonly random: RandomState;
  /** The queued commands, of which the first is in flight. */
  private readonly commands: (readonly [CommandInput, Answered])[] = [];

  constructor(clusters: readonly Cluster[], cluster: Cluster, tenantId: number) {
    const { scheduler, codec, hasher, nodes } = cluster;
    const [links, site] = [clusters.map((each) => each.links), clusters.indexOf(cluster)];
    const index = firstClientNumber + tenantId;
    this.cluster = cluster;
    this.tenantId = tenantId;
    this.random = scheduler.random(`parts of tenant ${tenantId}`);
    this.client = new SdkClient({ scheduler, links, site, codec, hasher, nodes, index, giveUpUs: timeoutUs });
  }

  get address(): { readonly cluster: string; readonly endpoints: readonly string[] } {
    return { cluster: this.cluster.id, endpoints: this.cluster.members.flatMap(({ endpoint }) => endpoint ?? []) };
  }

  record(answered: Answered): void {
    this.client.ask({ tenantId: 0, table: '$moves', where: { tenantId: this.tenantId } }, (end) => {
      if (end.type === 'failed') return answered({ type: 'unknown' });
      answered({ type: 'record', record: (end.answer.rows[0] ?? null) as MoveStatus | null });
    });
  }

  /**
   * Sends commands one at a time. The simulated movers share a session, which would otherwise batch their steps into
   * one request.
   */
  command(command: CommandInput, answered: Answered): void {
    if (this.commands.push([command, answered]) === 1) this.submit(command, answered);
  }

  private submit(command: CommandInput, answered: Answered): void {
    this.client.submit(command, (end) => {
      this.commands.shift();
      const [next] = this.commands;
      if (next !== undefined) this.submit(...next);
      if (end.type !== 'outcome') return answered({ type: 'unknown' });
      if (!end.outcome.ok) return answered({ type: 'rejected', error: end.outcome.error });
      const { result } = end.outcome;
      answered({ type: 'applied', record: result !== undefined && 'move' in result ? result.move : null });
    });
  }

  /**
   * Simulates the HTTP route from which a mover fetches the next part of the tenant's data. Unless the mover asks for
   * the primary, any replica may answer, however far it lags.
   */
  part({ cursor, from }: Extract<MoveRequest, { readonly type: 'part' }>, bytesMax: number, answered: Answered): void {
    const { cluster, random } = this;
    const replica = from === 'primary' ? cluster.primary : cluster.state(randomPick(random, cluster.machines).replica);
    const read =
      replica?.execution.stateLoaded === true ? readPart(replica.state, this.tenantId, cursor, bytesMax) : null;
    cluster.scheduler.after(randomInt(random, 1, partDelayUsMax), () => {
      if (read === null) answered({ type: 'unknown' });
      else answered(read.ok ? { type: 'part', read: read.value } : { type: 'rejected', error: read.error });
    });
  }
}
