import { randomUUID } from 'node:crypto';
import type { Table } from '@kimberlite/client';
import { waitFor } from '@kimberlite/tooling';
import { answerMsMax, demand, newestVersionInForce } from '../evidence.ts';
import type { ProcessCluster } from '../process-cluster.ts';
import { runCli } from '../rig/run-cli.ts';
import { type RiggedInject, type RiggedStage, scratchTable } from './rigged.ts';

// Each round moves the load's tenant to a second cluster and back. The probes stay with the first cluster, so a read
// that it answers while the tenant is away fails the verdict.

/** Filler rows that make the tenant's copy last long enough for all three of the round's kills to happen during it. */
const ballast = { rows: 2048, text: 'b'.repeat(4096) };

/** The columns of `$moves` that the drill uses. */
interface MoveRow {
  readonly phase: string;
  readonly cursor: string | null;
  readonly rows: number;
}

interface Side {
  readonly cluster: ProcessCluster;
  readonly record: () => Promise<MoveRow | undefined>;
}

async function sideOf({ rig, tenantId }: RiggedStage, cluster: ProcessCluster): Promise<Side> {
  await newestVersionInForce({ cluster, signal: rig.halted });
  const moves = (await rig.connect(cluster)).tenant(0).table<MoveRow & { readonly tenantId: number }>('$moves');
  return { cluster, record: async () => (await moves.query({ where: { tenantId } })).rows[0] };
}

/** One run of `kimberlite tenant move`. */
class Mover {
  private readonly source: Side;
  private readonly target: Side;
  private readonly killing = new AbortController();
  private readonly exited: Promise<string>;
  private hasExited = false;

  constructor({ rig, tenantId }: RiggedStage, source: Side, target: Side) {
    this.source = source;
    this.target = target;
    const args = ['tenant', 'move', String(tenantId), ...source.cluster.flags, '--to', target.cluster.endpoints.join()];
    this.exited = runCli(rig.bin, [...args, '--json'], AbortSignal.any([rig.halted, this.killing.signal]));
    void Promise.allSettled([this.exited]).then(() => {
      this.hasExited = true;
    });
  }

  /** Waits until the target has stored another part, and returns the rows of its copy. */
  async progress(): Promise<number> {
    const before = await this.target.record();
    const look = async (): Promise<number | undefined> => {
      if (this.hasExited) await this.exited;
      const row = await this.target.record();
      demand(row?.phase !== 'arrived', 'the move ended before the last kill');
      return row?.phase === 'arriving' && row.rows > 0 && row.cursor !== before?.cursor ? row.rows : undefined;
    };
    return waitFor('the copy to advance', look, { timeoutMs: answerMsMax, everyMs: 1 });
  }

  async kill(): Promise<void> {
    this.killing.abort();
    await Promise.allSettled([this.exited]);
  }

  /** Waits for the command to succeed, and checks that both clusters have recorded the move. */
  async finish(): Promise<void> {
    await waitFor('the move to end', async () => this.hasExited || undefined, { timeoutMs: answerMsMax });
    await this.exited;
    const [left, came] = [(await this.source.record())?.phase, (await this.target.record())?.phase];
    demand(left === 'moved' && came === 'arrived', `the clusters recorded the phases ${left} and ${came}`);
  }
}

/** Writes with an idempotency key. Returns a function that repeats the write, and throws if that takes effect too. */
async function keyedWrite(table: Table): Promise<() => Promise<void>> {
  const idempotencyKey = randomUUID();
  const write = async () => (await table.upsert({ id: -1, text: idempotencyKey }, { idempotencyKey })).position;
  const first = await write();
  return async () => {
    const again = await write();
    if (again !== first) throw new Error(`a write with an idempotency key ran at positions ${first} and ${again}`);
  };
}

export const moveTenant: RiggedInject = async (stage) => {
  const { cluster, partner } = stage.rig;
  if (partner === null) throw new Error('move-tenant needs a second cluster');
  const [home, away] = [await sideOf(stage, cluster), await sideOf(stage, partner)];
  const table = await scratchTable(stage);
  await Promise.all(Array.from({ length: ballast.rows }, (_, id) => table.upsert({ id, text: ballast.text })));
  const retry = await keyedWrite(table);

  const at = performance.now();
  const interrupted = new Mover(stage, home, away);
  const copied = [await interrupted.progress()];
  await interrupted.kill();
  const [oldPrimary, newPrimary] = [await cluster.primary(), await partner.primary()];
  const resumed = new Mover(stage, home, away);
  copied.push(await resumed.progress());
  await cluster.signal(oldPrimary, 'SIGKILL');
  copied.push(await resumed.progress());
  await partner.signal(newPrimary, 'SIGKILL');
  await resumed.finish();
  await retry();
  cluster.start(oldPrimary);
  partner.start(newPrimary);

  const repair = async (): Promise<void> => {
    await Promise.all([cluster, partner].map((each) => newestVersionInForce({ ...stage, cluster: each })));
    await new Mover(stage, away, home).finish();
    await retry();
  };
  const evidence = async (): Promise<string> => {
    await stage.load.stop();
    const failed = stage.load.history.filter(({ outcome }) => outcome !== 'ok');
    if (failed.length > 0) throw new Error(`${failed.length} call(s) failed; the first with: ${failed[0]?.error}`);
    await partner.converged(answerMsMax);
    return [
      `killed the command at ${copied[0]} copied rows, the old primary at ${copied[1]} and the new one at ${copied[2]}`,
      'both clusters recorded that the tenant moved, and then that it moved back',
      'no call failed',
    ].join('; ');
  };
  return { replicas: [oldPrimary], at, repair, evidence };
};
