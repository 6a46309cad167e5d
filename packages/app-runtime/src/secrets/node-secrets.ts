import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '@kimberlite/base/internal';
import type { Logger } from '@kimberlite/host';
import { StartError } from '@kimberlite/node-base/start-error';
import { decodeTextFile } from '@kimberlite/node-base/text-file';
import type { StatusWarning } from '@kimberlite/wire';
import { redactSecrets } from './redact.ts';
import { isReadAtStart, parseSecrets, problemOfSecrets, type Secrets, secretsDigest } from './secrets-file.ts';

/** New values for the environment, which the module has yet to accept. */
export interface SecretsChange {
  /** The whole environment with the new values. */
  readonly environment: NodeJS.ProcessEnv;
  /** Puts the values into this process's environment. */
  readonly apply: () => void;
  readonly accept: () => void;
  /** Puts the previous values back, and returns the problem without any secret. */
  readonly refuse: (problem: string) => string;
}

function readSecrets(path: string): Secrets {
  let parsed: ReturnType<typeof parseSecrets>;
  try {
    parsed = parseSecrets(decodeTextFile(readFileSync(path)));
  } catch (error) {
    const { code = 'too large' } = error as NodeJS.ErrnoException;
    throw new StartError(`secretsFile ${path} cannot be read (${code}); let the node's user read it`);
  }
  const { values, badLine } = parsed;
  const problem = badLine === null ? problemOfSecrets(values) : `line ${badLine} is malformed; write NAME="value"`;
  if (problem === null) return parsed;
  throw new StartError(`secretsFile ${path} cannot be used: ${problem}`);
}

function replaceIn(environment: NodeJS.ProcessEnv, from: Secrets, to: Secrets): NodeJS.ProcessEnv {
  for (const name of from.values.keys()) if (!isReadAtStart(name)) delete environment[name];
  for (const [name, value] of to.values) if (!isReadAtStart(name)) environment[name] = value;
  return environment;
}

const code = 'secrets-reload-failed';

/** Keeps the variables of `secretsFile` in the process's environment, which the processes of the actions inherit. */
export class NodeSecrets {
  /** The digest of the values in force. */
  digest = '';
  private readonly path: string;
  private inForce: Secrets = { values: new Map(), salt: '' };
  private needRestart: readonly string[] = [];
  private problem: string | null = null;

  /**
   * Reads the secrets file into `process.env`.
   * @throws StartError
   */
  constructor(path: string) {
    this.path = path;
    const secrets = readSecrets(path);
    replaceIn(process.env, this.inForce, secrets);
    this.putInForce(secrets);
  }

  /**
   * Rereads the secrets file, and returns the pending change, or null if there is none to apply. Call `accept` or
   * `refuse` on one change before asking for the next.
   */
  reread(logger: Logger): SecretsChange | null {
    const previous = this.inForce;
    let next: Secrets;
    try {
      next = readSecrets(this.path);
    } catch (error) {
      this.warn(errorMessage(error), logger);
      return null;
    }
    if (isDeepStrictEqual(next.values, previous.values)) {
      this.putInForce(next);
      return null;
    }
    return {
      environment: replaceIn({ ...process.env }, previous, next),
      apply: () => void replaceIn(process.env, previous, next),
      accept: () => {
        this.putInForce(next);
        logger.write('info', 'reloaded the secrets', { digest: this.digest });
      },
      refuse: (problem) => {
        replaceIn(process.env, next, previous);
        const redacted = redactSecrets(problem, new Set([...next.values.values(), ...previous.values.values()]));
        // Include the digest of the refused secrets, so that `kimberlite env` can tell whether the warning is about its
        // own change or an earlier one.
        this.warn(`with those of digest ${secretsDigest(next)}, ${redacted}`, logger);
        return redacted;
      },
    };
  }

  get names(): string[] {
    return [...this.inForce.values.keys()];
  }

  /** Redacts the current secret values from a short text. */
  readonly mask = (text: string): string => redactSecrets(text, this.inForce.values.values());

  warnings(): readonly StatusWarning[] {
    if (this.problem !== null) return [{ code, message: this.problem }];
    if (this.needRestart.length === 0) return [];
    const message = `these variables take effect only if the node starts with them in its environment: ${this.needRestart.join(', ')}`;
    return [{ code: 'secrets-need-restart', message }];
  }

  private putInForce({ values: wanted, salt }: Secrets): void {
    const values = new Map(wanted);
    const names = new Set([...wanted.keys(), ...this.inForce.values.keys()]);
    this.needRestart = [...names].filter((name) => isReadAtStart(name) && process.env[name] !== wanted.get(name));
    for (const name of this.needRestart) {
      const actual = process.env[name];
      if (actual === undefined) values.delete(name);
      else values.set(name, actual);
    }
    this.inForce = { values, salt };
    this.digest = secretsDigest(this.inForce);
    this.problem = null;
  }

  private warn(problem: string, logger: Logger): void {
    this.problem = `still using the previous secrets: ${problem}`;
    logger.write('warn', `reload failed: ${this.problem}`, { code });
  }
}
