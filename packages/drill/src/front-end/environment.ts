import type { DrillHosts } from '@kimberlite/tooling';
import type { ClusterAccess } from '../cluster-access.ts';
import type { DrillProject, HandOver } from '../index.ts';

/** What a drill needs from the command that runs it. */
export interface DrillEnvironment {
  /** The base of relative paths. */
  readonly directory: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The `kimberlite.js` that starts nodes, and its version. */
  readonly bin: string;
  readonly version: string;
  /** The running cluster that `--endpoints` selects, or undefined for a new cluster. */
  readonly endpoints: (ClusterAccess & { readonly urls: readonly string[] }) | undefined;
  /** Access to the running cluster's hosts over ssh, if the drill has it. */
  readonly hosts?: DrillHosts | undefined;
  readonly handOver: HandOver;
  /** The application under test. It is set if `--workload` names a module. */
  readonly project?: DrillProject | undefined;
}
