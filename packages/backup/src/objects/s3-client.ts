import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3';
import { fromHttp } from '@aws-sdk/credential-provider-http';
import { fromIni } from '@aws-sdk/credential-provider-ini';
import { fromTokenFile } from '@aws-sdk/credential-provider-web-identity';
import { fail } from '@kimberlite/tooling';
import { parseKnownFiles } from '@smithy/core/config';
import { fromInstanceMetadata } from '@smithy/credential-provider-imds';

type Env = Readonly<Record<string, string | undefined>>;
type Profile = Readonly<Record<string, string | undefined>>;
type Credentials = NonNullable<S3ClientConfig['credentials']>;

const connectMsMax = 5000;
/**
 * The AWS SDK's defaults are fixed here, because its `auto` mode and its search for a region would both ask the
 * instance metadata service.
 */
const defaultsMode = 'standard';
const regionDefault = 'us-east-1';

/**
 * Reads an environment variable, treating an empty one as unset. It is trimmed, because a secret that came from a file
 * may end with a newline.
 */
const variable = (env: Env, name: string): string | undefined => env[name]?.trim() || undefined;

function sharedFiles(env: Env) {
  const [filepath, configFilepath] = [variable(env, 'AWS_SHARED_CREDENTIALS_FILE'), variable(env, 'AWS_CONFIG_FILE')];
  return {
    profile: variable(env, 'AWS_PROFILE') ?? 'default',
    ignoreCache: true,
    ...(filepath !== undefined && { filepath }),
    ...(configFilepath !== undefined && { configFilepath }),
  };
}

function fromVariables(env: Env): Credentials | null {
  const [accessKeyId, secretAccessKey] = [variable(env, 'AWS_ACCESS_KEY_ID'), variable(env, 'AWS_SECRET_ACCESS_KEY')];
  const sessionToken = variable(env, 'AWS_SESSION_TOKEN');
  if (accessKeyId === undefined && secretAccessKey === undefined) return null;
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw fail('StoreCredentials', 'Only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set.', 'Set both.');
  return { accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) };
}

const credentialKeys = ['aws_access_key_id', 'role_arn', 'credential_process', 'sso_account_id', 'login_session'];

/** Takes the first source that is configured. Unlike the SDK's chain, it never tries another after a failure. */
function credentialsOf(env: Env, profile: Profile | undefined, usesMetadata: boolean): Credentials {
  const clientConfig = { defaultsMode };
  const given = fromVariables(env);
  if (given !== null) return given;
  const [webIdentityTokenFile, roleArn] = [variable(env, 'AWS_WEB_IDENTITY_TOKEN_FILE'), variable(env, 'AWS_ROLE_ARN')];
  const named = variable(env, 'AWS_PROFILE');
  if (named !== undefined && profile === undefined)
    throw fail('StoreCredentials', `AWS_PROFILE names "${named}", which does not exist.`, 'Correct or unset it.');
  if (credentialKeys.some((key) => profile?.[key] !== undefined)) return fromIni({ clientConfig, ...sharedFiles(env) });
  if (webIdentityTokenFile !== undefined && roleArn !== undefined)
    return fromTokenFile({ webIdentityTokenFile, roleArn, clientConfig });
  if (!usesMetadata) {
    throw fail(
      'StoreCredentials',
      'No credentials for the object store were found.',
      'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, AWS_PROFILE, or AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN. For the role of an instance or container, add --metadata-credentials.',
    );
  }
  const isContainer = ['RELATIVE', 'FULL'].some((kind) => variable(env, `AWS_CONTAINER_CREDENTIALS_${kind}_URI`));
  return isContainer ? fromHttp({}) : fromInstanceMetadata();
}

function endpointOf(env: Env, profile: Profile | undefined): string | undefined {
  const endpoint =
    variable(env, 'AWS_ENDPOINT_URL_S3') ?? variable(env, 'AWS_ENDPOINT_URL') ?? profile?.['endpoint_url'];
  if (endpoint === undefined || (/^https?:\/\/[^@]+$/i.test(endpoint) && URL.canParse(endpoint))) return endpoint;
  const fix = 'Set AWS_ENDPOINT_URL to a URL without credentials, such as https://s3.example.com.';
  throw fail('StoreEndpoint', 'The endpoint of the object store is not an http:// or https:// URL.', fix);
}

export interface Connection {
  readonly client: S3Client;
  /** The URL of an S3-compatible server, or undefined for AWS itself. */
  readonly endpoint: string | undefined;
}

export async function connectToS3(env: Env, usesMetadata: boolean): Promise<Connection> {
  const files = sharedFiles(env);
  const profile = (await parseKnownFiles(files))[files.profile];
  const endpoint = endpointOf(env, profile);
  // Silence the SDK's warning about old versions of Node. It concerns later releases of the SDK, and the lockfile pins
  // this one.
  process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true';
  const client = new S3Client({
    credentials: credentialsOf(env, profile, usesMetadata),
    region: variable(env, 'AWS_REGION') ?? variable(env, 'AWS_DEFAULT_REGION') ?? profile?.['region'] ?? regionDefault,
    ...(endpoint === undefined
      ? { followRegionRedirects: true }
      : { endpoint, forcePathStyle: variable(env, 'KIMBERLITE_S3_VIRTUAL_HOSTS') !== 'true' }),
    defaultsMode,
    // Turn off the SDK's retries. The caller has its own, which also cover a body that breaks off.
    maxAttempts: 1,
    // Use the SDK's newer checksums only where required, because many stores lack them. Writes carry Content-MD5, and
    // an archive has checksums of its own.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    expectContinueHeader: false,
    requestHandler: { connectionTimeout: connectMsMax },
  });
  return { client, endpoint };
}
