import type { Database } from '@kimberlite/client';
import { type CommandInput, isRecord, unpackStored } from '@kimberlite/kernel';
import { nextCronTime } from './cron.ts';

// A cron job from `defineCrons` is stored as an ordinary timer whose name has a reserved prefix. It is set with a plain
// `Schedule` command, which does not check that the mutation exists, because the migration runs before the nodes load
// the new module.

export const cronsKind = 'kimberlite.crons';
/** The most cron jobs in one module. The commands that set their timers are all sent at once. */
export const cronsMax = 1_000;
const prefix = 'kimberlite.cron:';

export interface DeclaredCall {
  readonly name: string;
  readonly input: string;
  readonly cron: string;
  readonly timeZone: string;
}

const callMembers = ['name', 'input', 'cron', 'timeZone'] as const;

/** The call that a cron job's timer has stored. Empty for a timer that has finished. */
type StoredJob = Partial<DeclaredCall>;

export const isCrons = (value: unknown): value is { readonly jobs: Record<string, DeclaredCall> } =>
  isRecord(value) && value['kind'] === cronsKind;

async function readJobs(client: Database, tenantId: number): Promise<Map<string, StoredJob>> {
  const found = new Map<string, StoredJob>();
  const asked = { where: { timer: { gt: prefix, lt: `${prefix}~` } }, select: ['timer', 'transaction'] };
  for await (const { timer, transaction } of client.tenant(tenantId).table('$timers').scan(asked)) {
    const stored = transaction instanceof Uint8Array ? unpackStored(transaction) : null;
    const call = stored?.ok === true ? (stored.value as { call?: DeclaredCall }).call : undefined;
    found.set(String(timer).slice(prefix.length), call ?? {});
  }
  return found;
}

/**
 * Brings a tenant's declared timers to a module's export `crons`, and returns a line for each change. Any value that is
 * not from `defineCrons` declares no jobs. The timer of an unchanged job is left alone.
 */
export async function scheduleCrons(
  client: Database,
  tenantId: number,
  crons: unknown,
  { dryRun = false, nowUs = Date.now() * 1000 } = {},
): Promise<string[]> {
  const declared = new Map(isCrons(crons) ? Object.entries(crons.jobs) : []);
  const stored = await readJobs(client, tenantId).catch((error: { readonly code?: string }) => {
    // If the module declares no jobs, tolerate a token or an older cluster that cannot list them.
    const isUnneeded =
      !isCrons(crons) && ['PermissionDenied', 'InvalidCommand', 'ColumnNotFound'].includes(`${error.code}`);
    if (isUnneeded || (dryRun && error.code === 'TenantNotFound')) return new Map<string, StoredJob>();
    throw error;
  });
  const changes = new Map<string, CommandInput>();
  for (const job of stored.keys())
    if (!declared.has(job)) changes.set(`remove cron job ${job}`, { type: 'Cancel', tenantId, timer: prefix + job });
  for (const [job, call] of declared) {
    const old = stored.get(job);
    if (callMembers.every((member) => old?.[member] === call[member])) continue;
    const at = nextCronTime(call.cron, nowUs, call.timeZone);
    if (at === null) continue;
    const line = `${old === undefined ? 'add' : 'change'} cron job ${job}`;
    changes.set(line, { type: 'Schedule', tenantId, timer: prefix + job, at, call, commands: [] });
  }
  if (!dryRun) await Promise.all([...changes.values()].map((command) => client.exec(command)));
  return [...changes.keys()];
}
