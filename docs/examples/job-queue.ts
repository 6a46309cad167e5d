import { setTimeout as sleep } from 'node:timers/promises';
import { connect, defineTable, type RowOf } from 'kimberlite/client';

const Jobs = defineTable('jobs', {
  columns: {
    id: { type: 'int', generated: 'id' },
    email: 'text',
    attempts: { type: 'int', default: 0 },
    // A claim moves this into the future. If the worker dies, the job becomes due again.
    dueAt: { type: 'timestamp', generated: 'now' },
  },
  primaryKey: ['id'],
  indexes: { jobs_by_due: { columns: ['dueAt'] } },
});
const leaseMs = 60_000;

const db = await connect({ endpoints: [process.argv[2] ?? 'ws://127.0.0.1:7001'] });
await db.createTenant({ tenantId: 101, name: 'job-queue' }, { ifNotExists: true });
const tenant = db.tenant(101);
await tenant.migrate([Jobs]);
const jobs = tenant.table(Jobs);

/** Claims and runs jobs until `signal` aborts. A claim is one atomic call, so workers never race. */
async function work(handle: (job: RowOf<typeof Jobs>) => Promise<void>, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const { rows, position } = await jobs.updateWhere(
      { dueAt: { lte: new Date() } },
      { dueAt: new Date(Date.now() + leaseMs) },
      { add: { attempts: 1 }, orderBy: ['dueAt'], limit: 1, returning: true },
    );
    const [job] = rows;
    if (job === undefined) {
      await sleep(250);
      continue;
    }
    try {
      await handle(job);
      // Fails if the lease ran out and another worker has claimed the job.
      await jobs.delete({ id: job.id }, { ifVersion: position });
    } catch (error) {
      console.error(`job ${job.id} is left to a later attempt:`, error);
    }
  }
}

async function sendEmail({ email, attempts }: RowOf<typeof Jobs>): Promise<void> {
  await sleep(5);
  console.log(`sent to ${email} on attempt ${attempts}`);
}

await jobs.insertMany(Array.from({ length: 300 }, (_, i) => ({ email: `user${i}@example.com` })));

const stop = new AbortController();
const workers = Array.from({ length: 10 }, () => work(sendEmail, stop.signal));
for await (const { rows } of jobs.live({ aggregates: { left: 'count' } })) {
  if (rows[0]?.left === 0) break;
}
stop.abort();
await Promise.all(workers);
console.log('the queue is empty');
await db.close();
