/** The keys of a node's configuration that govern actions and routes. See docs/reference/configuration.md. */
export interface ActionsConfig {
  readonly actionsMax?: number | undefined;
  readonly actionMemoryBytes?: number | undefined;
  readonly startedActionsProcess?: 'own' | 'shared' | undefined;
  readonly deploys?: 'allow' | 'deny' | undefined;
}

/** The keys that govern the tokens that handlers sign. */
export interface SigningConfig {
  readonly authKeys?: string | undefined;
  readonly authJwksUrl?: string | undefined;
  readonly authSigningKey?: string | undefined;
  readonly authAudience?: string | undefined;
}
