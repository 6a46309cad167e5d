/** One public entry point, and its place in the reference. */
export interface EntryPoint {
  /** What follows `kimberlite/` in an import. It also names the page. */
  readonly name: string;
  /** The module's source, from the repository root. */
  readonly source: string;
  /** Markdown that follows the title. */
  readonly introduction: string;
  /** The exports that a new user needs first, in order. The others follow by name. */
  readonly first: readonly string[];
  /** Whether the types that `first` does not list have a page of their own. */
  readonly hasTypesPage?: boolean;
}

export const entryPoints: readonly EntryPoint[] = [
  {
    name: 'client',
    source: 'packages/client/src/index.ts',
    introduction: `The SDK for Node and browsers. The [SDK guide](../../guides/sdk.md) introduces it, and [Errors](../errors.md) lists the codes.

\`connect\` returns a \`Database\`, its \`tenant\` returns a \`Tenant\`, and that has the tables and transactions. A table is a
\`TypedTable\` if you pass a definition from \`defineTable\`, and a \`Table\` if you pass its name. \`TableWrites\` has the writes of both.

Under each signature, "Options" lists every option and links to its meaning and default. A type without a link, such as
\`Input\` or \`Inserted\`, is a helper that the compiler resolves from your arguments.`,
    first: [
      'connect',
      'Database',
      'Tenant',
      'Table',
      'TableWrites',
      'TransactionBuilder',
      'TransactionTable',
      'defineTable',
      'TypedTable',
      'TypedTransactionTable',
      'Watch',
      'LiveQuery',
      'Lock',
      'KimberliteError',
    ],
    hasTypesPage: true,
  },
  {
    name: 'functions',
    source: 'packages/functions/src/index.ts',
    introduction: `Defines the functions that run beside the tables. See [Functions](../../guides/functions.md).

It also exports the SDK's [\`defineTable\`](client.md#definetable), [\`defineSchema\`](client.md#defineschema) and [\`json\`](client.md#json), with their types.`,
    first: ['defineFunctions', 'mutation', 'query', 'reject', 'MutationContext', 'QueryContext'],
  },
  {
    name: 'functions-client',
    source: 'packages/client/src/app/index.ts',
    introduction:
      'A small client for browsers, which only calls functions and follows queries. See [Functions](../../guides/functions.md).',
    first: ['connectFunctions', 'FunctionsClient', 'preload'],
  },
  {
    name: 'react',
    source: 'packages/client/src/react/index.ts',
    introduction: 'Hooks for React 18 and 19. See [React](../../guides/react.md).',
    first: ['createHooks', 'Hooks'],
  },
  {
    name: 'testing',
    source: 'packages/testing/src/index.ts',
    introduction: 'A real node inside your tests. See [Testing applications](../../guides/testing.md).',
    first: ['startDatabase'],
  },
  {
    name: 'drill',
    source: 'packages/client/src/workload/index.ts',
    introduction: 'Makes your application the load of a drill. See [Workloads for drills](../../guides/workloads.md).',
    first: ['defineWorkload', 'Workload', 'User', 'Invariant', 'State'],
  },
  {
    name: 'auth',
    source: 'packages/auth/src/index.ts',
    introduction: 'Signs access tokens on your server. See [Tokens](../../guides/tokens.md).',
    first: ['createToken'],
  },
  {
    name: 'better-auth',
    source: 'packages/better-auth/src/index.ts',
    introduction: 'Accounts and sessions, by better-auth on the nodes. See [Sign-in](../../guides/sign-in.md).',
    first: ['defineAuth', 'DefinedAuth'],
  },
  {
    name: 'machine',
    source: 'packages/machine/src/index.ts',
    introduction: 'Defines a replicated state machine. See [Your own state machine](../../guides/state-machines.md).',
    first: ['defineMachine', 'Machine', 'ApplyContext', 'Transition'],
  },
  {
    name: 'machine-client',
    source: 'packages/client/src/machine/index.ts',
    introduction: 'Calls a replicated state machine. See [Your own state machine](../../guides/state-machines.md).',
    first: ['connectMachine', 'MachineClient'],
  },
];
