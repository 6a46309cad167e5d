/** The result of one check, with the reason if it fails. */
export interface HealthCheck {
  readonly name: string;
  readonly problem: string | null;
}

export interface Health {
  readonly healthy: boolean;
  /** One line per check. */
  readonly text: string;
}

export function reportHealth(checks: readonly HealthCheck[]): Health {
  const lines = checks.map(({ name, problem }) => (problem === null ? `[+]${name} ok` : `[-]${name} ${problem}`));
  return { healthy: checks.every((check) => check.problem === null), text: `${lines.join('\n')}\n` };
}
