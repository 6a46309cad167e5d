import type { AnyMachine } from '@kimberlite/machine';
import { subjectOf } from '../access/token-hints.ts';
import { answerText } from '../calls/named-calls.ts';
import { answerOf } from '../calls/read-results.ts';
import { Driver } from '../driver/driver.ts';
import { checkConnectionOptions, type ConnectionOptions, openDriver } from '../driver/open-driver.ts';
import { failure, KimberliteError } from '../session/failure.ts';
import { machineDialect } from '../session/dialect.ts';
import { randomClientId } from '../transport/random-client-id.ts';
import { describeQuery, MachineClient } from './machine-client.ts';

/** Options for {@link connectMachine}. Apart from `machine`, they are those of `connect`. */
export interface ConnectMachineOptions<M extends AnyMachine> extends ConnectionOptions {
  /** The machine's name. Connecting fails if the cluster runs something else. */
  readonly machine: M['name'];
}

/**
 * Asks what the cluster runs, and returns `tables` or `machine "name"` for use in an error. A cluster with tables is
 * recognised by its rejecting the query as invalid.
 */
async function whatRuns(driver: Driver, signal: AbortSignal | undefined): Promise<string> {
  const result = await driver.pinnedQuery(describeQuery(), { type: 'local' }, { signal });
  if (result.type === 'failure' && result.failure.code === 'InvalidCommand') {
    if (result.failure.details?.['neededRelease'] === undefined) return 'tables';
    throw new KimberliteError({ ...result.failure, code: 'ConnectFailed' });
  }
  const { name } = JSON.parse(String(answerText(answerOf(result).answer))) as { readonly name: string };
  return `machine "${name}"`;
}

/**
 * Connects to a cluster that runs an application's machine. Import only the machine's type, so that its code stays out
 * of a browser bundle.
 * @throws what `connect` throws, and {@link KimberliteError} with `ConnectFailed` if the cluster runs another machine.
 * @example
 * import type counter from './counter.js';
 * const client = await connectMachine<typeof counter>({ machine: 'counter', endpoints: ['ws://127.0.0.1:7001'] });
 * await client.call('add', { by: 2 });
 */
export async function connectMachine<M extends AnyMachine>(
  options: ConnectMachineOptions<M>,
): Promise<MachineClient<M>> {
  if (typeof options?.machine !== 'string') throw new TypeError("connectMachine: machine must be the machine's name.");
  checkConnectionOptions('connectMachine', options);
  const { machine, endpoints } = options;
  const driver = await openDriver(
    'connectMachine',
    options,
    (access, timing) => new Driver(access, endpoints, timing, () => {}, machineDialect),
  );
  try {
    const subject = subjectOf(driver.access.tokens.current()?.reveal().token);
    const [found, wanted] = [await whatRuns(driver, options.signal), `machine "${machine}"`];
    if (found === wanted) return new MachineClient(driver, subject ?? `anonymous:${randomClientId()}`);
    const text = `The cluster runs ${found}, not ${wanted}. Check the endpoints, and the nodes' --machine.`;
    throw new KimberliteError(failure('ConnectFailed', 'not-applied', text));
  } catch (error) {
    await driver.close();
    throw error;
  }
}
