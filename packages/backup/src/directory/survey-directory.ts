import { pipelineMax, type Prepare } from '@kimberlite/base';
import type { LogReader } from '@kimberlite/log';
import { foundingSizeOf, isDirectoryLocked } from '@kimberlite/node';
import { foundingGroup, type Group, systemOpIn } from '@kimberlite/vsr';
import { withDirectory } from './directory.ts';
import { omittedOps } from './omitted-ops.ts';
import { openWholeLog } from './whole-log.ts';

/** What a data directory holds, as far as its superblock and headers show. */
export interface Survey {
  readonly path: string;
  readonly cluster: string;
  readonly replica: number;
  /** The latest view whose log the replica installed. */
  readonly logView: number;
  /** The last op. */
  readonly head: number;
  /** The highest op that this directory alone proves committed. */
  readonly certain: number;
  /** The ids of the ops after `certain`. */
  readonly uncertainIds: ReadonlyMap<number, string>;
  /** The replica group. Null if the directory is a backup copy, or if the log's last op changes the group. */
  readonly group: Group | null;
  readonly incarnation: number;
  /** Why the log may lack ops that the replica acknowledged, or is not to be trusted. */
  readonly flaw: 'running' | 'recovering' | 'quarantined' | 'torn' | null;
}

const readPrepare = (reader: LogReader, op: number): Promise<Prepare | null> =>
  new Promise((resolve) => reader.read(op, resolve));

/** Summarizes a data directory's log. It does not load the state, so it is quick for a directory of any size. */
export const surveyDirectory = (path: string): Promise<Survey> =>
  withDirectory(path, async (inspect) => {
    const { reader, durable, head, certain } = await openWholeLog(inspect);
    const { cluster, replica } = reader.superblock;
    const uncertainIds = new Map<number, string>();
    for (let op = Math.max(certain, head - pipelineMax) + 1; op <= head; op++) {
      const record = reader.headers.get(op);
      if (record?.state === 'header') uncertainIds.set(op, record.header.id);
    }
    const last = await readPrepare(reader, head);
    const size = foundingSizeOf(path);
    // A copy made as a backup has no peer history, and gets no group. It must not count towards a quorum, because its
    // node may have acknowledged more ops since.
    const group = size === null ? null : (durable.membership?.group ?? foundingGroup(size));
    const system = last === null ? null : systemOpIn(last);
    const endsEpoch = system?.type === 'reconfigure' && system.group.epoch > (group?.epoch ?? 0);
    const flaws = [
      ['recovering', durable.replaced],
      ['quarantined', durable.quarantined > 0],
      ['running', await isDirectoryLocked(path)],
      ['torn', omittedOps(reader).length > 0],
    ] as const;
    const flaw = flaws.find(([, applies]) => applies)?.[0] ?? null;
    const { logView, incarnation } = durable;
    const found = { path, cluster, replica, logView, head, certain, uncertainIds, incarnation, flaw };
    return { group: endsEpoch ? null : group, ...found };
  });
