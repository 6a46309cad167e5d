// Users upload files straight to an S3 bucket. The nodes sign the URLs, and keep a row for each file.
import { randomUUID } from 'node:crypto';
import { GetObjectCommand, HeadObjectCommand, NotFound, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { action, defineFunctions, defineTable, mutation, query, reject, z } from 'kimberlite/functions';

const files = defineTable('files', {
  columns: { owner: 'text', id: 'text', name: 'text' },
  primaryKey: ['owner', 'id'],
});
export const tables = [files];

// It reads the AWS_* variables. By default, it would sign the checksum of an empty body.
const s3 = new S3Client({ requestChecksumCalculation: 'WHEN_REQUIRED', forcePathStyle: true });
const validity = { expiresIn: 300 };
const file = z.object({ id: z.uuid(), name: z.string().min(1).max(255) });

/** The key names the tenant and the user, so a user reaches only their own files. */
const objectOf = (tenantId: number, owner: string, id: string) => ({
  Bucket: process.env.UPLOADS_BUCKET,
  Key: `${tenantId}/${Buffer.from(owner).toString('base64url')}/${id}`,
});

export default defineFunctions({
  // The signature covers the size, so the bucket refuses any other.
  beginUpload: action(z.object({ size: z.int().min(0).max(100_000_000) }), async ({ tenantId, caller }, { size }) => {
    const id = randomUUID();
    const put = new PutObjectCommand({ ...objectOf(tenantId, caller.id, id), ContentLength: size });
    return { id, url: await getSignedUrl(s3, put, validity) };
  }),

  finishUpload: action(file, async ({ tenantId, caller, call, signal }, input) => {
    try {
      await s3.send(new HeadObjectCommand(objectOf(tenantId, caller.id, input.id)), { abortSignal: signal });
    } catch (error) {
      if (error instanceof NotFound) return reject('NotUploaded');
      throw error;
    }
    await call('addFile', input);
  }),

  addFile: mutation(file, ({ tx, caller }, input) => void tx.table(files).upsert({ owner: caller.id, ...input }), {
    role: 'internal',
  }),

  files: query(z.object({}), ({ tx, caller }) => tx.table(files).query({ where: { owner: caller.id } }).rows),

  // As an attachment, an uploaded page cannot run its scripts.
  downloadUrl: action(z.object({ id: z.uuid() }), ({ tenantId, caller }, { id }) => {
    const object = { ...objectOf(tenantId, caller.id, id), ResponseContentDisposition: 'attachment' };
    return getSignedUrl(s3, new GetObjectCommand(object), validity);
  }),
});
