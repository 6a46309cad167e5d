import { offeredVersion, type Replica } from '@kimberlite/vsr';
import type { HostOptions } from '../context/host-options.ts';
import type { Logger } from '../context/ports.ts';

/**
 * How long a command waits for a new cluster's members to connect and upgrade. It is then rejected with an explanation.
 */
export const upgradeWaitUs = 10_000_000;
/** The message that is logged when the first request starts to wait for an upgrade. */
export const upgradeWaitMessage = 'a request waits for an upgrade, because a member has not reported its release';

/**
 * Finds the requests that the client must send again, because they need a protocol version that is not in force yet.
 */
export class PrematureRequests<State> {
  private readonly machine: HostOptions<State>['stateMachine'];
  private readonly logger: Logger;
  /** When requests stop waiting for an upgrade. It is set by the first request that has to wait. */
  private untilUs: number | undefined;

  constructor(machine: HostOptions<State>['stateMachine'], logger: Logger) {
    this.machine = machine;
    this.logger = logger;
  }

  includes(body: Uint8Array, { versions, now }: Replica<State>): boolean {
    const { inForce, said } = versions;
    if (this.machine.isPremature?.(body, inForce) === true) return true;
    if (inForce >= offeredVersion(versions) || now >= (this.untilUs ?? Number.POSITIVE_INFINITY)) return false;
    // Do not wait for an upgrade while a member runs an older release or has `protocolVersionMax` set, since none is
    // coming.
    for (const { newest } of said.values()) if (newest <= inForce) return false;
    if (this.machine.needsUpgrade?.(body, inForce) !== true) return false;
    if (this.untilUs === undefined) this.logger.write('info', upgradeWaitMessage, { version: inForce });
    this.untilUs ??= now + upgradeWaitUs;
    return true;
  }
}
