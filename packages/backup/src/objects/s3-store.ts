import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { fail } from '@kimberlite/tooling';
import type { BucketPath, StoreAccess, StoreSettings } from './location.ts';
import {
  catalogObject,
  type Chunks,
  type Conditions,
  type ObjectStore,
  UnreadableObject,
  type Versioned,
} from './object-store.ts';
import { PartBuffer } from './part-buffer.ts';
import { isR2, limitedCatalogEveryMs } from './providers.ts';
import { connectToS3 } from './s3-client.ts';
import { conditionFor, findConditions, isUnsupported, type Scratch } from './s3-conditions.ts';
import { checkLifecycle } from './s3-lifecycle.ts';
import { nameOf, type Request, retrying, statusOf } from './s3-requests.ts';
import { collecting } from './transfer-garbage.ts';

/** The unit of a transfer, which bounds its memory and what a retry repeats. S3's smallest part is 5 MiB. */
const partBytes = 8_388_608;
/**
 * The most parts that an upload plans for. S3 allows 10,000, which leaves a margin for an object that is larger than
 * expected.
 */
const partsPlanned = 9000;
/** A part that was read is passed on in chunks of this size, so that later steps hold little at a time. */
const chunkBytes = 262_144;
/** How long to try to abort a failed upload. If the store does not answer, `abortWrites` cleans up later. */
const abortMsMax = 2000;

interface Bucket extends BucketPath {
  readonly client: S3Client;
  readonly request: Request;
  /** Whether the store limits the writes to one key. */
  isLimited: boolean;
  conditions: Conditions;
  /** This process's last write of the catalog. */
  written?: { readonly version: string; readonly atMs: number };
}

const objectOf = ({ bucket, prefix }: Bucket, name: string) => ({ Bucket: bucket, Key: prefix + name });
const bodyOf = (bytes: Uint8Array) => ({ Body: bytes, ContentMD5: createHash('md5').update(bytes).digest('base64') });

/** Turns the expected errors into null. */
const unless =
  (isExpected: (error: unknown) => boolean) =>
  (error: unknown): null => {
    if (isExpected(error)) return null;
    throw error;
  };
/**
 * Whether the store says that the object or upload does not exist. A bare 404 is not enough, because a gateway can
 * answer that while the store behind it is down.
 */
const isGone = (error: unknown): boolean => nameOf(error) === 'NoSuchKey' || nameOf(error) === 'NoSuchUpload';

/**
 * Fills `into` with an answer's body, and returns a view of it. Stops as soon as `attempt` aborts, because the next
 * attempt fills the same buffer.
 */
async function receive(body: Chunks, into: PartBuffer, attempt: AbortSignal): Promise<Uint8Array> {
  attempt.throwIfAborted();
  into.clear();
  for await (const chunk of collecting(body)) {
    attempt.throwIfAborted();
    into.append(chunk);
  }
  return into.bytes;
}

/** Reads an object, or `partBytes` of it from `start` on. The bytes that it returns are a view of `into`. */
function get(s3: Bucket, name: string, start: number | null, signal: AbortSignal, into = new PartBuffer(partBytes)) {
  const range = start === null ? {} : { Range: `bytes=${start}-${start + partBytes - 1}` };
  return s3.request(signal, start === null ? 0 : partBytes, async (options) => {
    try {
      const answer = await s3.client.send(new GetObjectCommand({ ...objectOf(s3, name), ...range }), options);
      const bytes = await receive((answer.Body ?? []) as Chunks, into, options.abortSignal);
      if (bytes.length < (answer.ContentLength ?? 0)) throw new Error('the answer broke off');
      const totalBytes = Number(/\/(\d+)$/.exec(answer.ContentRange ?? '')?.[1] ?? bytes.length);
      return { bytes, totalBytes, version: answer.ETag ?? '' };
    } catch (error) {
      // Treat status 416 (range not satisfiable) as an empty object, which has no byte range to return.
      if (statusOf(error) === 416) return { bytes: new Uint8Array(), totalBytes: 0, version: '' };
      return unless(isGone)(error);
    }
  });
}

async function* read(s3: Bucket, name: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const buffer = new PartBuffer(partBytes);
  for (let offset = 0; ;) {
    const part = await get(s3, name, offset, signal, buffer);
    if (part === null) throw new UnreadableObject(name, 'ENOENT');
    // Yield copies, because a reader may keep them.
    for (let at = 0; at < part.bytes.length; at += chunkBytes) yield part.bytes.slice(at, at + chunkBytes);
    offset += part.bytes.length;
    if (offset >= part.totalBytes || part.bytes.length === 0) return;
  }
}

/**
 * Parts of equal size, as Cloudflare R2 requires, and a shorter last one. A part is valid until the next is requested.
 */
export async function* partsOf(
  content: Chunks,
  bytesAbout = 0,
): AsyncGenerator<{ readonly bytes: Uint8Array; readonly isLast: boolean }> {
  const size = partBytes * Math.max(1, Math.ceil(bytesAbout / partsPlanned / partBytes));
  const part = new PartBuffer(size);
  for await (const chunk of content) {
    for (let at = 0; at < chunk.length;) {
      if (part.length === size) {
        yield { bytes: part.bytes, isLast: false };
        part.clear();
      }
      const fitting = chunk.subarray(at, at + size - part.length);
      part.append(fitting);
      at += fitting.length;
    }
  }
  yield { bytes: part.bytes, isLast: true };
}

async function beginUpload(s3: Bucket, name: string, signal: AbortSignal): Promise<string> {
  const command = new CreateMultipartUploadCommand(objectOf(s3, name));
  const { UploadId } = await s3.request(signal, 0, (options) => s3.client.send(command, options));
  if (UploadId !== undefined) return UploadId;
  throw fail('StoreUnavailable', `The store has not begun the multipart upload of ${name}.`, 'Try again.');
}

function abortUpload(s3: Bucket, name: string, UploadId: string | undefined, signal: AbortSignal): Promise<unknown> {
  const command = new AbortMultipartUploadCommand({ ...objectOf(s3, name), UploadId });
  return s3.request(signal, 0, (options) => s3.client.send(command, options).catch(unless(isGone)));
}

async function write(s3: Bucket, name: string, parts: ReturnType<typeof partsOf>, signal: AbortSignal): Promise<void> {
  const { client, request } = s3;
  const object = objectOf(s3, name);
  const Parts: CompletedPart[] = [];
  let UploadId: string | undefined;
  let totalBytes = 0;
  try {
    for await (const { bytes, isLast } of parts) {
      const body = { ...object, ...bodyOf(bytes) };
      if (isLast && Parts.length === 0)
        return void (await request(signal, bytes.length, (options) =>
          client.send(new PutObjectCommand(body), options),
        ));
      UploadId ??= await beginUpload(s3, name, signal);
      const PartNumber = Parts.length + 1;
      const part = new UploadPartCommand({ UploadId, PartNumber, ...body });
      Parts.push({
        PartNumber,
        ETag: (await request(signal, bytes.length, (options) => client.send(part, options))).ETag,
      });
      totalBytes += bytes.length;
    }
    const complete = new CompleteMultipartUploadCommand({ UploadId, MultipartUpload: { Parts }, ...object });
    // Allow as much time as for uploading a part, because the store can take minutes to join the parts.
    const done = await request(signal, partBytes, (options) => client.send(complete, options).catch(unless(isGone)));
    // If the store no longer knows the upload, check whether the object exists in full before failing. An earlier
    // attempt may have completed the upload, with its answer lost.
    if (done === null && (await get(s3, name, totalBytes - 1, signal))?.totalBytes !== totalBytes)
      throw fail('StoreUnavailable', `The store has dropped the upload of ${name}.`, 'Try again.');
  } catch (error) {
    if (UploadId !== undefined) await abortUpload(s3, name, UploadId, AbortSignal.timeout(abortMsMax)).catch(() => {});
    throw error;
  }
}

async function* list(
  { client, request, bucket, prefix }: Bucket,
  kind: 'objects' | 'folders',
  signal: AbortSignal,
  start = '',
): AsyncGenerator<string> {
  const Prefix = prefix + start;
  let ContinuationToken: string | undefined;
  do {
    const command = new ListObjectsV2Command({ Bucket: bucket, Prefix, Delimiter: '/', ContinuationToken });
    const page = await request(signal, 0, (options) => client.send(command, options));
    const keys =
      kind === 'objects'
        ? page.Contents?.map(({ Key }) => Key)
        : page.CommonPrefixes?.map((folder) => folder.Prefix?.slice(0, -1));
    // Skip the empty name. A web console creates a folder as an object whose key is the prefix itself.
    yield* (keys ?? []).map((key = '') => key.slice(prefix.length)).filter((name) => name !== '');
    ContinuationToken = page.IsTruncated === true ? page.NextContinuationToken : undefined;
  } while (ContinuationToken !== undefined);
}

async function abortWrites(s3: Bucket, matches: (name: string) => boolean, signal: AbortSignal): Promise<void> {
  const { client, request, bucket, prefix } = s3;
  for (let markers = {}; ;) {
    const command = new ListMultipartUploadsCommand({ Bucket: bucket, Prefix: prefix, ...markers });
    const page = await request(signal, 0, (options) => client.send(command, options));
    for (const { Key = '', UploadId } of page.Uploads ?? []) {
      const name = Key.slice(prefix.length);
      if (Key.startsWith(prefix) && matches(name)) await abortUpload(s3, name, UploadId, signal);
    }
    if (page.IsTruncated !== true || (page.NextKeyMarker ?? page.NextUploadIdMarker) === undefined) return;
    markers = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
  }
}

async function testUploads(s3: Bucket, name: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
  async function* onePart(): ReturnType<typeof partsOf> {
    yield { bytes, isLast: false };
  }
  await write(s3, name, onePart(), signal);
  await abortUpload(s3, name, await beginUpload(s3, name, signal), signal);
}

const isUnmet = (error: unknown): boolean => statusOf(error) === 412 || isGone(error);

function scratchAt(s3: Bucket, name: string, signal: AbortSignal): Scratch {
  const outcomeOf = (error: unknown): 'unmet' | 'unsupported' => {
    if (isUnmet(error)) return 'unmet';
    if (isUnsupported(error)) return 'unsupported';
    throw error;
  };
  return {
    put(text, condition) {
      const command = new PutObjectCommand({ ...objectOf(s3, name), ...bodyOf(Buffer.from(text)), ...condition });
      return s3.request(signal, 0, (options) => s3.client.send(command, options).then(() => 'written', outcomeOf));
    },
    async get() {
      const found = await get(s3, name, null, signal);
      return found && { text: Buffer.from(found.bytes).toString(), version: found.version };
    },
  };
}

function remove(s3: Bucket, name: string, signal: AbortSignal) {
  const command = new DeleteObjectCommand(objectOf(s3, name));
  return s3.request(signal, 0, (options) => s3.client.send(command, options).catch(unless(isGone)));
}

/** The test must not use the catalog, which a store that ignores conditions would overwrite. */
async function testConditions(s3: Bucket, signal: AbortSignal): Promise<Conditions> {
  const name = `${catalogObject}.probe-${randomBytes(8).toString('hex')}`;
  try {
    s3.conditions = await findConditions(scratchAt(s3, name, signal));
    return s3.conditions;
  } finally {
    // A leftover does no harm, and a key that may not delete can still archive.
    await remove(s3, name, AbortSignal.timeout(abortMsMax)).catch(() => {});
  }
}

async function putCatalog(s3: Bucket, bytes: Uint8Array, condition: object, signal: AbortSignal) {
  const command = new PutObjectCommand({ ...objectOf(s3, catalogObject), ...bodyOf(bytes), ...condition });
  const answer = await s3.request(signal, bytes.length, (options) =>
    s3.client.send(command, options).catch((error) => {
      s3.isLimited ||= statusOf(error) === 429;
      return unless(isUnmet)(error);
    }),
  );
  if (answer === null) return null;
  s3.written = { version: answer.ETag ?? '', atMs: performance.now() };
  return s3.written.version;
}

export async function openS3Store(
  location: string,
  path: BucketPath,
  { env, usesMetadata, warn }: StoreAccess,
  { isSingleWriter = false }: StoreSettings,
): Promise<ObjectStore> {
  const { client, endpoint } = await connectToS3(env, usesMetadata);
  const request = retrying(endpoint === undefined ? location : `${location} at ${endpoint}`, warn);
  const s3: Bucket = { client, request, isLimited: isR2(endpoint), conditions: 'standard', ...path };
  let isVersioned = false;
  const readCatalog = (signal: AbortSignal): Promise<Versioned | null> => get(s3, catalogObject, null, signal);
  return {
    location,
    read: (name, signal) => read(s3, name, signal),
    write: (name, content, signal, bytesAbout) => write(s3, name, partsOf(content, bytesAbout), signal),
    async remove(name, signal) {
      const answer = await remove(s3, name, signal);
      if (isVersioned || answer?.DeleteMarker !== true) return;
      isVersioned = true;
      const problem = await checkLifecycle(client, path, signal);
      if (problem !== null) warn(problem);
    },
    list: (signal, start) => list(s3, 'objects', signal, start),
    folders: (signal) => list(s3, 'folders', signal),
    abortWrites: (matches, signal) => abortWrites(s3, matches, signal),
    ...(!isSingleWriter && { testConditions: (signal) => testConditions(s3, signal) }),
    testUploads: (name, bytes, signal) => testUploads(s3, name, bytes, signal),
    readCatalog,
    async replaceCatalog(bytes, version, signal) {
      if (s3.isLimited && s3.written?.version === version)
        await sleep(Math.max(0, s3.written.atMs + limitedCatalogEveryMs - performance.now()), undefined, { signal });
      if (!isSingleWriter) return putCatalog(s3, bytes, conditionFor(version, s3.conditions), signal);
      // Compare the version and then write. The two steps are not atomic, but they notice a second writer in most
      // cases.
      return ((await readCatalog(signal))?.version ?? null) === version ? putCatalog(s3, bytes, {}, signal) : null;
    },
    close: () => client.destroy(),
  };
}
