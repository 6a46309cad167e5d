import type { IncomingMessage } from 'node:http';
import { certificateProblem, frameBytesMax, releaseOfVersion } from '@kimberlite/base';
import { backupProtocol } from '@kimberlite/node';
import { type Endpoints, openAdminRequest, readAdminAnswer } from '@kimberlite/tooling';
import { parseJson } from '@kimberlite/wire';
import { ByteQueue } from '../objects/byte-queue.ts';

/** How long a node may send nothing before a request fails. Even an idle log stream sends a note every second. */
const silenceMsMax = 5000;
/** The size limit of a JSON answer, which is far above any real one. */
const answerBytesMax = 65_536;

/** One node could not serve a request. Another may. */
export class SourceError extends Error {
  override readonly name = 'SourceError';
  readonly code: backupProtocol.Refusal['code'] | 'OldRelease' | 'OtherHistory';

  constructor(code: SourceError['code'], reason: string) {
    super(reason);
    this.code = code;
  }
}

/** A node's admin port, and how to log in to it. */
export interface SourceNode {
  readonly replica: number;
  readonly adminUrl: string;
  readonly cluster: string;
  readonly endpoints: Endpoints;
}

export type Parameters = Readonly<Record<string, string | number | undefined>>;

const unavailable = (error: unknown): SourceError =>
  new SourceError(
    'Unavailable',
    `the connection failed (${error instanceof Error ? (certificateProblem(error) ?? error.message) : String(error)})`,
  );

export function jsonOf(bytes: Uint8Array): unknown {
  const json = parseJson(Buffer.from(bytes).toString());
  return json.ok ? json.value : undefined;
}

async function* chunksOf(response: IncomingMessage): AsyncGenerator<Buffer> {
  try {
    yield* response;
  } catch (error) {
    throw unavailable(error);
  }
}

const bodyOf = (response: IncomingMessage): Promise<Uint8Array> => readAdminAnswer(chunksOf(response), answerBytesMax);

/** Rejects with a `SourceError` unless the node accepts the request. */
async function post(
  node: SourceNode,
  path: string,
  parameters: Parameters,
  signal: AbortSignal,
  content?: string,
): Promise<IncomingMessage> {
  const { token, tls } = node.endpoints;
  const request = {
    token: token?.(),
    ca: tls?.ca?.(),
    action: { cluster: node.cluster, content },
    signal,
    silenceMsMax,
  };
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) if (value !== undefined) query.set(name, String(value));
  const response = await openAdminRequest(`${node.adminUrl}${path}?${query}`, request).catch((error: unknown) => {
    throw unavailable(error);
  });
  if (response.statusCode === 200) return response;
  const body = await bodyOf(response);
  const text = Buffer.from(body).toString().trim().slice(0, 200);
  // A node of an old release answers with a list of the actions that it knows.
  if (response.statusCode === 404 && text.includes('/transfer')) {
    throw new SourceError('OldRelease', `network backups need release ${releaseOfVersion[2]} or later`);
  }
  const refusal = backupProtocol.refusal.safeParse(jsonOf(body)).data;
  throw new SourceError(refusal?.code ?? 'Unavailable', refusal?.reason ?? `HTTP ${response.statusCode}: ${text}`);
}

async function documentOf<T>(
  response: IncomingMessage,
  schema: { safeParse(json: unknown): { data?: T } },
): Promise<T> {
  const { data } = schema.safeParse(jsonOf(await bodyOf(response)));
  if (data === undefined) throw new SourceError('Unavailable', 'its answer is not that of a Kimberlite node');
  return data;
}

export const requestOffer = async (node: SourceNode, signal: AbortSignal): Promise<backupProtocol.Offer> =>
  documentOf(await post(node, backupProtocol.paths.offer, {}, signal), backupProtocol.offer);

export const requestProfile = async (
  node: SourceNode,
  tenant: number,
  signal: AbortSignal,
): Promise<backupProtocol.Profile> =>
  documentOf(await post(node, backupProtocol.paths.profile, { tenant }, signal), backupProtocol.profile);

/** Sends a report to one node. Returns true if the node knows that a newer archiver has taken over the store. */
export async function sendReport(
  node: SourceNode,
  report: backupProtocol.Report,
  timeoutMs = silenceMsMax,
): Promise<boolean> {
  const { paths, problemLengthMax, reportAnswer } = backupProtocol;
  const [problem, damage] = [report.problem, report.damage].map((text) => text?.slice(0, problemLengthMax));
  const response = await post(node, paths.report, { ...report, problem, damage }, AbortSignal.timeout(timeoutMs));
  return reportAnswer.safeParse(jsonOf(await bodyOf(response))).data?.isDisplaced === true;
}

/** The archives that a node knows, after it has forgotten the one with the id `retire`. */
export async function requestArchives(
  node: SourceNode,
  retire?: string,
): Promise<readonly backupProtocol.ArchiveName[]> {
  const response = await post(node, backupProtocol.paths.archives, { retire }, AbortSignal.timeout(silenceMsMax));
  return (await documentOf(response, backupProtocol.archiveList)).archives;
}

export type Frame = Uint8Array | backupProtocol.Progress;

/**
 * Removes the next frame from the queue, or returns null if it is incomplete. Throws if the frame is a refusal by the
 * node.
 */
function takeFrame(queue: ByteQueue): Frame | null {
  const { frameHeadBytes, frameKinds, note } = backupProtocol;
  if (queue.length < frameHeadBytes) return null;
  const head = Buffer.from(queue.peek(frameHeadBytes));
  const end = frameHeadBytes + head.readUInt32LE(1);
  const malformed = (): SourceError => new SourceError('Unavailable', 'it sent a malformed frame');
  if (end > frameBytesMax) throw malformed();
  if (queue.length < end) return null;
  const payload = queue.peek(end).subarray(frameHeadBytes);
  queue.skip(end);
  if (head[0] === frameKinds.data) return payload;
  const parsed = head[0] === frameKinds.note ? note.safeParse(jsonOf(payload)).data : undefined;
  if (parsed === undefined) throw malformed();
  if (!parsed.ok) throw new SourceError(parsed.code, parsed.reason);
  return parsed;
}

function* takeFrames(queue: ByteQueue): Generator<Frame> {
  for (let frame = takeFrame(queue); frame !== null; frame = takeFrame(queue)) yield frame;
}

/** Yields the frames of a stream in the groups in which they arrive, until the node ends it. */
export async function* requestFrames(
  node: SourceNode,
  path: string,
  parameters: Parameters,
  signal: AbortSignal,
  content?: string,
): AsyncGenerator<Iterable<Frame>> {
  const queue = new ByteQueue();
  let isEmpty = true;
  for await (const chunk of chunksOf(await post(node, path, parameters, signal, content))) {
    queue.push(chunk);
    isEmpty = false;
    yield takeFrames(queue);
  }
  if (isEmpty || queue.length > 0) throw new SourceError('Unavailable', 'its stream ended early');
}
