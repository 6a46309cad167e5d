import type { Endpoints, StatusDocument } from '@kimberlite/tooling';
import type { ClusterLock, FileState, Host, LockOptions, ServiceAction, Software } from '../hosts/index.ts';
import type { Cluster, DesiredFile, Effect, HostFacts, HostRecord, Member, ServiceFacts } from './model.ts';

/** The operations that `cluster up` performs on a host. Each may be interrupted and repeated. */
export interface HostControl {
  /** Examines the host. `dataDir` is the data directory of its member, if it has one. */
  facts(dataDir: string | undefined): Promise<HostFacts>;
  fileStates(paths: readonly string[]): Promise<ReadonlyMap<string, FileState>>;
  serviceFacts(unit: string): Promise<ServiceFacts>;
  writeRecord(record: HostRecord): Promise<void>;
  /** Uploads files without replacing any. */
  stage(unit: string, files: readonly DesiredFile[]): Promise<void>;
  /** Rejects unless `config check` accepts the node's files together with the staged ones. */
  checkStaged(software: Software, ignoredKeys: readonly string[]): Promise<void>;
  /**
   * Moves the staged files into place, after recording that the unit needs `effect`, such as a restart. The files that
   * the service last used are kept for `revert`.
   */
  commit(unit: string, files: readonly DesiredFile[], effect: Effect): Promise<void>;
  /** Puts back the files that `commit` replaced. The unit's reload or restart is still recorded as pending. */
  revert(unit: string): Promise<void>;
  /** Records that the service now uses the installed files, so that no reload or restart is pending. */
  settle(unit: string): Promise<void>;
  service(action: ServiceAction, unit: string): Promise<void>;
  /** An error with the end of the unit's journal. */
  failure(unit: string, problem: string): Promise<Error>;
  /** Lets `fill` create a directory, and renames it to `dataDir`, which must be empty. */
  createData(dataDir: string, fill: (staged: string) => Promise<void>): Promise<void>;
  format(software: Software, dataDir: string): Promise<void>;
}

/** The interface through which `cluster up` reaches hosts, nodes and the clock. Tests substitute their own. */
export interface Ports {
  host(destination: string): Host;
  /** The name or address to which ssh connects. */
  hostName(destination: string): Promise<string>;
  lock(hosts: readonly Host[], options: LockOptions): Promise<ClusterLock>;
  control(host: Host): HostControl;
  build(cluster: Omit<Cluster, 'build'>): Promise<Cluster['build']>;
  endpoints(members: readonly Member[]): Promise<Endpoints>;
  /** The cluster's status, or a string that says why no node answered. */
  status(members: readonly Member[]): Promise<StatusDocument | string>;
  nowMs(): number;
  pause(ms: number): Promise<void>;
  close(): Promise<void>;
}
