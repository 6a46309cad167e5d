import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Checksum } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { AdminGuard } from '../admin/admin-access.ts';
import { type AdminRoute, replyJson } from '../admin/admin-route.ts';
import type { NodeParts } from '../monitoring/node-parts.ts';
import { accessProblem } from './access.ts';
import { noteArchiver, reportNumbers } from './archiver-reports.ts';
import { FrameStream } from './frame-stream.ts';
import { backupMetrics } from './metrics.ts';
import { profileOf } from './profile.ts';
import { type Offer, paths, type Refusal, segmentNamesMax } from './protocol.ts';
import { rootPins } from './root-pins.ts';
import { currentSource, refuse, stableCheckpoint } from './source.ts';
import { streamCheckpoint, streamLog, streamSegments } from './streams.ts';
import { streamTenant } from './tenant-stream.ts';

/** Bounds the memory and the admin sockets that backups take. One backup uses at most two streams. */
const streamsMax = 8;

const statusOf: Readonly<Record<Refusal['code'], number>> = {
  InvalidRequest: 400,
  Unauthenticated: 401,
  PermissionDenied: 403,
  WrongCluster: 409,
  Trimmed: 410,
  Unavailable: 503,
};

/** The request's numeric parameters. */
type Numbers = Readonly<Record<string, number>>;
/** Answers the request, or returns why it does not. */
type Handler = (response: ServerResponse, numbers: Numbers, query: URLSearchParams) => Promise<Refusal | null>;

function route({ config }: NodeParts, path: string, numeric: readonly string[], handle: Handler): AdminRoute {
  const serve: AdminRoute['serve'] = async ({ headers, socket }, response, query) => {
    const given = [...query].filter(([name]) => numeric.includes(name));
    const [invalid] = given.find(([, text]) => !/^\d+$/.test(text) || !Number.isSafeInteger(Number(text))) ?? [];
    const numbers = Object.fromEntries(given.map(([name, text]) => [name, Number(text)]));
    const refusal =
      accessProblem(config, headers, socket.remoteAddress) ??
      (invalid === undefined
        ? await handle(response, numbers, query)
        : refuse('InvalidRequest', `${invalid} must be a whole number`));
    if (refusal !== null) replyJson(response, statusOf[refusal.code], refusal);
  };
  return { path, method: 'POST', role: 'admin', serve };
}

function offering({ machineName, host, firstOp }: NodeParts): Handler {
  const machine = machineName ?? null;
  return async (response) => {
    const source = currentSource(host);
    if (!source.ok) return source.error;
    const stable = stableCheckpoint(source.value);
    if (!stable.ok) return stable.error;
    const ref = stable.value;
    const { root, durable, cluster } = source.value.replica;
    const { op, id, timestamp } = ref?.header ?? root;
    replyJson(response, 200, {
      origin: { cluster, machine, checkpointInterval: durable.checkpointInterval, foundedIn: durable.foundedIn },
      firstOp: firstOp(),
      start: { op, id, timestamp },
      checkpoint: ref && { checksum: ref.checksum, contentBytes: ref.contentBytes },
      nowMs: Date.now(),
    } satisfies Offer);
    return null;
  };
}

function reporting(parts: NodeParts, guard: AdminGuard): Handler {
  const record = backupMetrics(parts);
  return async (response, numbers, query) => {
    const outcome = noteArchiver(parts.backups, numbers, query, guard.grantOf(response.req)?.expiresAtMs, Date.now());
    if (outcome === 'invalid') return refuse('InvalidRequest', 'op needs a location, and an id of 16 hex digits');
    if (outcome === 'noted') record(numbers);
    await parts.backups.saved();
    replyJson(response, 200, { ok: true, ...(outcome === 'displaced' && { isDisplaced: true }) });
    return null;
  };
}

/** The routes through which `kimberlite backup` reads checkpoints and the committed log, and `tenant move` a tenant. */
export function backupRoutes(parts: NodeParts, guard: AdminGuard): readonly AdminRoute[] {
  const { host, closed } = parts;
  const pin = rootPins((roots) => host.inspectLog()?.pinRoots(roots));
  const responses = new Set<ServerResponse>();
  const streamed = async (response: ServerResponse, run: (stream: FrameStream) => Promise<Refusal | null>) => {
    const source = currentSource(host);
    if (!source.ok) return source.error;
    // Skip a response that closed while its token was being checked. No `close` event would ever remove it from
    // `responses`.
    if (response.destroyed) return null;
    if (responses.size >= streamsMax) return refuse('Unavailable', `it already sends ${streamsMax} backup streams`);
    responses.add(response);
    response.once('close', () => responses.delete(response));
    const stream = new FrameStream(response, closed, () => guard.isStillAdmitted(response.req));
    const refusal = await run(stream);
    if (refusal !== null) stream.note(refusal);
    response.end();
    return null;
  };
  const noTenants = parts.machineName === undefined ? null : refuse('InvalidRequest', 'it runs a custom state machine');
  return [
    route(parts, paths.offer, [], offering(parts)),
    route(parts, paths.log, ['after'], (response, { after = 0 }) =>
      streamed(response, (stream) => streamLog(parts, stream, after)),
    ),
    route(parts, paths.checkpoint, ['from'], (response, { from = 0 }, query) =>
      streamed(response, (stream) => streamCheckpoint(host, stream, query.get('checksum') ?? '', from)),
    ),
    route(parts, paths.segments, [], async (response, _numbers, query) => {
      const root = query.get('root');
      if (root !== null) pin(root as Checksum);
      const names = await readSegmentNames(response.req);
      return names === null
        ? refuse('InvalidRequest', `the body must hold 1 to ${segmentNamesMax} segment names in hex`)
        : streamed(response, (stream) => streamSegments(host, stream, names));
    }),
    route(parts, paths.profile, ['tenant'], async (response, { tenant = 0 }) => {
      const source = currentSource(host);
      if (!source.ok) return source.error;
      if (noTenants !== null) return noTenants;
      replyJson(response, 200, await profileOf(parts, source.value.replica.state as KernelState, tenant));
      return null;
    }),
    route(
      parts,
      paths.tenant,
      ['tenant', 'primary', 'hashed', 'shares'],
      async (response, { tenant = 0, primary, hashed, shares }, query) => {
        const request = {
          tenantId: tenant,
          cursor: query.get('cursor'),
          needsPrimary: primary === 1,
          hidesSubjects: hashed === 1,
          keepsShares: shares === 1,
        };
        return noTenants ?? streamed(response, (stream) => streamTenant(host, stream, request));
      },
    ),
    route(parts, paths.report, reportNumbers, reporting(parts, guard)),
    route(parts, paths.archives, [], async (response, _numbers, query) => {
      const { backups } = parts;
      const retired = query.get('retire');
      if (retired !== null) backups.retire(retired);
      await backups.saved();
      replyJson(response, 200, { archives: backups.archives.map(({ id, location }) => ({ id, location })) });
      return null;
    }),
  ];
}

const nameLength = 32;

/**
 * The names in the body of a request for segments, or null if it is invalid. The admin port limits the time to send it.
 */
async function readSegmentNames(request: IncomingMessage): Promise<readonly Checksum[] | null> {
  const lengthMax = segmentNamesMax * nameLength;
  let text = '';
  // Read an oversized body to its end, discarding the excess. Leaving the loop early would close the connection before
  // the refusal is sent.
  for await (const chunk of request) if (text.length <= lengthMax) text += (chunk as Buffer).toString('latin1');
  if (text.length > lengthMax || text.length % nameLength !== 0 || !/^[\da-f]+$/.test(text)) return null;
  return Array.from(
    { length: text.length / nameLength },
    (_, i) => text.slice(i * nameLength, (i + 1) * nameLength) as Checksum,
  );
}
