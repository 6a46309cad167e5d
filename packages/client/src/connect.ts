import type { Nulls } from '@kimberlite/language';
import { warnOfRollback } from './driver/default-notices.ts';
import { checkConnectionOptions, openDriver, type TenantClientOptions } from './driver/open-driver.ts';
import { TableDriver } from './driver/table-driver.ts';
import type { Known, Only } from './calls/typed-rows.ts';
import type { BigintDatabase } from './api/bigint-client.ts';
import { Database } from './api/database.ts';

/** Options for {@link connect}. */
export interface ConnectOptions extends TenantClientOptions {
  /**
   * How `int` columns are returned. `'auto'` uses a number for safe integers and a bigint otherwise; `'bigint'` always
   * uses a bigint.
   * @default 'auto'
   */
  readonly ints?: 'auto' | 'bigint';
  /**
   * How every condition treats null, unless a query or watch sets its own `nulls`. With `'sql'`, a comparison with null
   * is unknown and matches nothing. With `'lowest'`, null is below every value, so `lt`, `lte`, `ne` and `not` can
   * match it. Tables from `defineTable` use `'sql'` regardless.
   * @default 'lowest'
   */
  readonly nulls?: Nulls;
}

/** Connects to a cluster, with a client that returns every int column as a bigint. */
export function connect<Options extends ConnectOptions & { readonly ints: 'bigint' }>(
  options: Known<Options> & Only<Options, ConnectOptions>,
): Promise<BigintDatabase>;
/**
 * Connects to a cluster. Resolves as soon as any replica answers, even if there is currently no primary.
 * @throws {@link KimberliteError} with `ConnectFailed` if no node answers in time, `Unauthenticated` if the token is
 * missing or refused, or `Aborted` if the signal fires.
 * @throws `TypeError` for an invalid option.
 * @example
 * const db = await connect({ endpoints: ['ws://127.0.0.1:7001'] });
 * const ada = await db.tenant(1).table('patients').get({ id: 1 });
 * await db.close();
 */
export function connect(options: ConnectOptions): Promise<Database>;
export async function connect(options: ConnectOptions): Promise<Database> {
  checkConnectionOptions('connect', options);
  const { endpoints, ints = 'auto', nulls = 'lowest' } = options;
  if (nulls !== 'lowest' && nulls !== 'sql') throw new TypeError(`connect: nulls must be 'sql' or 'lowest'.`);
  const onNotice = options.onNotice ?? warnOfRollback;
  const driver = await openDriver(
    'connect',
    options,
    (access, timing) => new TableDriver(access, endpoints, timing, onNotice),
  );
  return new Database(driver, ints, nulls);
}
