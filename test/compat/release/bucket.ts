import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { dirname, join } from 'node:path';
import { awsEnv, serveHttp } from '../../support/object-store.ts';

// A bucket whose objects are the files of a directory. Unlike a real store it checks no signature, and so accepts
// requests from a process whose clock shows the time of a recording.

type Answer = readonly [status: number, body?: string | Uint8Array, headers?: Record<string, string>];

const etagOf = (bytes: Uint8Array): string => `"${createHash('md5').update(bytes).digest('hex')}"`;
const failure = (status: number, code: string): Answer => [status, `<Error><Code>${code}</Code></Error>`];

function list(root: string, prefix: string): Answer {
  const entries = existsSync(join(root, prefix)) ? readdirSync(join(root, prefix), { withFileTypes: true }) : [];
  const items = entries.map((entry) =>
    entry.isFile()
      ? `<Contents><Key>${prefix}${entry.name}</Key></Contents>`
      : `<CommonPrefixes><Prefix>${prefix}${entry.name}/</Prefix></CommonPrefixes>`,
  );
  return [200, `<ListBucketResult>${items.join('')}</ListBucketResult>`];
}

/** The fixtures' objects are smaller than one part, so there are neither ranges nor multipart uploads. */
function answer(root: string, { method, url, headers }: IncomingMessage, body: Uint8Array): Answer {
  const { pathname, searchParams } = new URL(String(url), 'http://bucket');
  if (searchParams.has('list-type')) return list(root, searchParams.get('prefix') ?? '');
  if (searchParams.has('uploads')) return [200, '<ListMultipartUploadsResult></ListMultipartUploadsResult>'];
  const path = join(root, ...pathname.split('/').slice(2));
  const stored = existsSync(path) ? readFileSync(path) : null;
  if (method === 'GET') return stored === null ? failure(404, 'NoSuchKey') : [200, stored, { etag: etagOf(stored) }];
  if (method === 'DELETE') {
    rmSync(path, { force: true });
    return [204];
  }
  const expected = headers['if-none-match'] === '*' ? null : headers['if-match'];
  if (expected !== undefined && expected !== (stored && etagOf(stored))) return failure(412, 'PreconditionFailed');
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, body);
  return [200, '', { etag: etagOf(body) }];
}

/** Serves `root` on loopback until the calling test ends. Returns the variables that lead to it. */
export async function serveBucket(root: string): Promise<Record<string, string>> {
  const endpoint = await serveHttp((request, response) => {
    request.toArray().then(
      (chunks) => {
        const [status, body, headers] = answer(root, request, Buffer.concat(chunks));
        response.writeHead(status, headers).end(body);
      },
      () => response.destroy(),
    );
  });
  return awsEnv(endpoint);
}
