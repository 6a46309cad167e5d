import { replicaId } from '@kimberlite/base';
import { type Group, offeredVersion, type Replica, replicaStatus, reportsToSend } from '@kimberlite/vsr';
import type { StatusRow } from '@kimberlite/wire';
import type { DiskStatus, HostOptions } from '../context/host-options.ts';

type Identity<S> = Pick<HostOptions<S>, 'cluster' | 'replica' | 'describe' | 'members' | 'codec'>;

/** Builds the row of `kimberlite status` from the replica, if it has booted, and the process-level fields. */
export function statusRow<S>(
  booted: Replica<S> | undefined,
  disk: DiskStatus,
  { epoch, voters, standbys }: Group,
  { cluster, replica, describe, members, codec }: Identity<S>,
): StatusRow {
  const status = booted && replicaStatus(booted);
  return {
    cluster,
    replica,
    epoch,
    voters,
    standbys,
    ...describe(),
    reachable: true,
    role: status?.role ?? null,
    status: status?.status ?? 'recovering',
    view: status?.view ?? 0,
    primary: status === undefined ? replica : replicaId(status.primary),
    op: status?.op ?? 0,
    commit: status?.commit ?? 0,
    checkpoint: status?.checkpoint ?? 0,
    position: status?.position ?? 0,
    stateHash: status?.stateHash ?? '',
    stateHashOp: status?.stateHashOp ?? 0,
    recentHashes: booted === undefined ? [] : reportsToSend(booted).map(({ op, hash }) => ({ op, hash })),
    versionInForce: status?.versionInForce ?? 0,
    versionNewest:
      booted === undefined
        ? codec.versions.newest
        : Math.max(offeredVersion(booted.versions), booted.durable.versionInForce),
    clockOffsetUs: status?.clockOffsetUs ?? null,
    ...disk,
    divergence: status?.divergence ?? null,
    members: members(),
  };
}
