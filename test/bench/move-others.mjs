// Runs the other tenants of move.mjs in a process of their own, like a separate application. In one process with the moving
// tenant's clients, their waits would include the time that those spend on a backlog or a garbage collection.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { connect } from '@kimberlite/client';
import { TenantLoad } from './move-load.mjs';

const script = fileURLToPath(import.meta.url);

/** Has the methods of a `TenantLoad`. Its `calls` and `errors` are those at the end of the last method. */
class RemoteLoad {
  calls = [];
  errors = [];

  constructor(ask, index) {
    for (const method of ['fill', 'start', 'stop', 'verify'])
      this[method] = async () => {
        const { result, failure, calls, errors, timeOrigin } = await ask({ index, method });
        const shiftMs = timeOrigin - performance.timeOrigin;
        this.calls = calls.map(({ dueAt, waitMs }) => ({ dueAt: dueAt + shiftMs, waitMs }));
        this.errors = errors.map((message) => new Error(message));
        if (failure !== undefined) throw new Error(failure);
        return result;
      };
  }
}

/** Each tenant is `{ login, options }`, for `connect` and `TenantLoad`. The process ends with its parent, or when `signal` aborts. */
export function forkLoads(tenants, signal) {
  const child = fork(script, { serialization: 'advanced' });
  const exited = once(child, 'exit').then(([code, killedBy]) => ({ exit: code ?? killedBy }));
  signal.addEventListener('abort', () => child.kill());
  child.send(tenants);
  let last = Promise.resolve();
  const exchange = async (message) => {
    child.send(message);
    const reply = await Promise.race([once(child, 'message'), exited]);
    if (!Array.isArray(reply)) throw new Error(`the other tenants' process exited with ${reply.exit}`);
    return reply[0];
  };
  const ask = (message) => (last = last.catch(() => {}).then(() => exchange(message)));
  return tenants.map((_, index) => new RemoteLoad(ask, index));
}

function serve(tenants) {
  const opened = tenants.map(async ({ login, options }) => new TenantLoad([await connect(login)], options));
  process.on('message', async ({ index, method }) => {
    const load = await opened[index];
    const outcome = await load[method]().then(
      (result) => ({ result }),
      ({ message }) => ({ failure: message }),
    );
    const errors = load.errors.map(({ message }) => message);
    process.send({ ...outcome, calls: load.calls, errors, timeOrigin: performance.timeOrigin });
  });
}

if (process.argv[1] === script) process.once('message', serve).once('disconnect', () => process.exit());
