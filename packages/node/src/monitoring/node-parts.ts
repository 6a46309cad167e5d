import type { FunctionReports } from '@kimberlite/app-runtime/ports';
import type { Host, Logger } from '@kimberlite/host';
import type { NodeConfig } from '../config/config.ts';
import type { LiveSettings } from '../config/live-settings.ts';
import type { CertificateKeeper } from '../https/certificate-keeper.ts';
import type { ClientNetwork } from '../client-port/client-network.ts';
import type { PeerNetwork } from '../peers/peer-network.ts';
import type { ProcessHeap } from '../platform/process-heap.ts';
import type { NodeSecurity } from '../security/node-security.ts';
import type { BackupRecords } from '../storage/backup-records.ts';
import type { DataDirectory } from '../storage/data-directory.ts';
import type { NodeUsage } from '../usage/node-usage.ts';
import type { NodeMetrics } from '../metrics/metrics.ts';

/** The parts of a node that its admin port reports on. */
export interface NodeParts {
  /** The configuration at the start. `settings` has the current values of the keys that reload. */
  readonly config: NodeConfig;
  readonly settings: LiveSettings;
  readonly security: NodeSecurity;
  readonly publicCertificate: CertificateKeeper | undefined;
  /** The name of the application's custom state machine. Undefined for the built-in table machine. */
  readonly machineName: string | undefined;
  readonly directory: DataDirectory;
  readonly host: Host<unknown>;
  readonly peers: PeerNetwork;
  readonly clients: ClientNetwork;
  readonly functions: { readonly metrics: FunctionReports };
  readonly usage: NodeUsage | undefined;
  readonly backups: BackupRecords;
  readonly heap: ProcessHeap;
  readonly metrics: NodeMetrics;
  readonly logger: Logger;
  /** The id of the cluster's first op, which differs after every `format`. Null if the node does not know it. */
  readonly firstOp: () => string | null;
  /** Aborted when the node closes its ports. */
  readonly closed: AbortSignal;
}
