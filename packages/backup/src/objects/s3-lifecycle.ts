import { GetBucketLifecycleConfigurationCommand, type LifecycleRule, type S3Client } from '@aws-sdk/client-s3';
import type { BucketPath } from './location.ts';
import { nameOf, statusOf } from './s3-requests.ts';

// In a bucket with versioning, each deletion leaves the object and adds a delete marker. A backup does not delete
// versions itself, because that would undo the protection for which versioning is turned on.

/** The timeout of the check. It only produces advice, so it is not retried. */
const answerMsMax = 5000;

/** Whether a rule applies to every object under the prefix. */
function covers({ Status, Filter = {}, Prefix }: LifecycleRule, prefix: string): boolean {
  const { Prefix: own = Prefix ?? '', And: _and, ...conditions } = { ...Filter, ...Filter.And };
  const isUnconditional = Object.values(conditions).every((each) => each === undefined);
  return Status === 'Enabled' && isUnconditional && prefix.startsWith(own);
}

/**
 * Whether a lifecycle rule removes old versions. One that retains the newest few does not, because every object but the
 * catalog has only one version.
 */
const removesVersions = ({ NoncurrentVersionExpiration: expiration }: LifecycleRule): boolean =>
  expiration !== undefined && !expiration.NewerNoncurrentVersions;

/** A warning for a bucket with versioning, or null if its lifecycle rules remove what deletions leave. */
export async function checkLifecycle(
  client: S3Client,
  { bucket, prefix }: BucketPath,
  signal: AbortSignal,
): Promise<string | null> {
  const fix =
    'Add a rule with NoncurrentVersionExpiration and ExpiredObjectDeleteMarker, and without NewerNoncurrentVersions, ' +
    'or the bucket grows without limit; see docs/operations/backup.md#versioning.';
  const command = new GetBucketLifecycleConfigurationCommand({ Bucket: bucket });
  let rules: readonly LifecycleRule[] = [];
  try {
    const abortSignal = AbortSignal.any([signal, AbortSignal.timeout(answerMsMax)]);
    rules = ((await client.send(command, { abortSignal })).Rules ?? []).filter((rule) => covers(rule, prefix));
  } catch (error) {
    if (statusOf(error) === 403)
      return `The bucket ${bucket} has versioning. Allow s3:GetLifecycleConfiguration, so that its rules can be checked, or check them yourself. ${fix}`;
    if (nameOf(error) !== 'NoSuchLifecycleConfiguration') return null;
  }
  const kept = [
    ...(rules.some(removesVersions) ? [] : ['noncurrent versions']),
    ...(rules.some((rule) => rule.Expiration?.ExpiredObjectDeleteMarker === true) ? [] : ['delete markers']),
  ];
  if (kept.length === 0) return null;
  return `The bucket ${bucket} has versioning, and no lifecycle rule for this backup removes its ${kept.join(' and ')}. ${fix}`;
}
