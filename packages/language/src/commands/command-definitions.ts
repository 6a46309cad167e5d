import { protocolVersion, type Role } from '@kimberlite/base';
import type {
  BulkCommand,
  CommandInput,
  CommandOf,
  CommandType,
  LoggedCommand,
  TransactionPart,
  WriteCommand,
} from './command.ts';
import { partsOf } from './logged-mutation.ts';

// The facts about each command. The SDK loads this file, so it must not import the code that applies commands.

type Keys<C> = C extends unknown ? keyof C : never;
type Member<Type> = Keys<Extract<CommandInput | LoggedCommand, { readonly type: Type }>>;

/**
 * What a token needs in order to send a command: a role, and access to all tenants (`cluster`), to the whole tenant, or
 * to the table, topic or projection that the command names.
 */
export interface Access<Name = 'table' | 'topic' | 'projection'> {
  readonly role: Role;
  readonly on: 'cluster' | 'tenant' | Name;
}

export interface CommandDefinition<Type extends LoggedCommand['type'] = LoggedCommand['type']> {
  /**
   * The members that each protocol version added. A client can send the command from the lowest version listed. Do not
   * reorder them: rejection messages list them in this order, and under protocol version 1 those messages are part of
   * the hashed state.
   */
  readonly members: Readonly<Record<number, readonly Member<Type>[]>>;
  /** `custom` needs a rule in wire's `access/rules.ts`. `internal` is for commands that only the primary issues. */
  readonly access: Type extends CommandType
    ? Access<Extract<'table' | 'topic' | 'projection', Member<Type>>> | 'custom'
    : 'internal';
  /**
   * Where the command's idempotency key is remembered: with its tenant, or with the cluster if the command has no
   * tenant or its key must outlive the tenant.
   */
  readonly idempotency: 'cluster' | 'none' | ('tenantId' extends Member<Type> ? 'tenant' : never);
  /**
   * Whether the command can grow the state, and is therefore rejected when the budget is full. A Transaction adds data
   * if any of its commands does.
   */
  readonly addsData: boolean;
  /** Whether it counts towards its tenant's `quotaCommandsPerSecond`. */
  readonly isRateLimited: boolean;
  readonly inTransaction: Type extends TransactionPart['type'] ? true : false;
  /** The number of rows that it writes or deletes in the table that it names. */
  readonly rows: Type extends BulkCommand['type'] ? 'many' : Type extends WriteCommand['type'] ? 'one' : 'none';
}

export const version1QueryMembers = [
  'tenantId',
  'table',
  'where',
  'groupBy',
  'aggregates',
  'select',
  'orderBy',
  'limit',
  'cursor',
  'explain',
  'at',
] as const;
export const version1Quotas = ['quotaBytes', 'quotaRows', 'quotaTables', 'quotaCommandsPerSecond'] as const;

const ofCluster = ['type', 'idempotencyId'] as const;
const ofTenant = [...ofCluster, 'tenantId'] as const;
const ofTable = [...ofTenant, 'table'] as const;
const expiring = ['expiresAt', 'ttlMs'] as const;
const assigning = ['set', 'add', 'min', 'max'] as const;
const matching = ['where', 'nulls', 'orderBy', 'limit'] as const;
const ofMoveSteps = [
  'cluster',
  'endpoints',
  'copy',
  'part',
  'cursor',
  'forMs',
  'digest',
  'position',
  'timestamp',
] as const;

const alone = { inTransaction: false, rows: 'none' } as const;
const inTenant = { idempotency: 'tenant', isRateLimited: true } as const;
const clusterAdmin = {
  ...alone,
  access: { role: 'admin', on: 'cluster' },
  idempotency: 'cluster',
  isRateLimited: false,
} as const;
const tenantAdmin = { ...alone, ...inTenant, access: { role: 'admin', on: 'tenant' } } as const;
const tableAdmin = { ...tenantAdmin, access: { role: 'admin', on: 'table' } } as const;
// A write can also read rows, through `returning` and `where`. That needs no further check, because the write role
// includes the read role.
const rowWrite = { ...inTenant, access: { role: 'write', on: 'table' }, inTransaction: true, rows: 'one' } as const;
const bulkWrite = { ...rowWrite, rows: 'many' } as const;
const delivery = { ...rowWrite, access: { role: 'write', on: 'tenant' }, rows: 'none' } as const;
const ofAction = { ...delivery, access: tenantAdmin.access } as const;
const unremembered = { ...alone, idempotency: 'none', addsData: false, isRateLimited: false } as const;
const internal = { ...unremembered, members: {}, access: 'internal' } as const;

/**
 * The definition of every command. Do not reorder them, and add a new one after the other client commands: rejection
 * messages list the types in this order, and under protocol version 1 those messages are part of the hashed state.
 */
export const commandDefinitions = {
  // CreateTenant and SetQuota need a cluster admin. A tenant's admin could otherwise change its own quota, directly or
  // by creating the tenant again.
  CreateTenant: {
    ...clusterAdmin,
    members: { 1: [...ofTenant, 'name', ...version1Quotas], 2: ['idempotencyWindow', 'ifNotExists'], 4: ['imported'] },
    addsData: true,
  },
  DeleteTenant: { ...clusterAdmin, members: { 1: ofTenant, 2: ['ifExists'] }, addsData: false },
  CreateTable: {
    ...tableAdmin,
    members: { 1: [...ofTable, 'columns', 'primaryKey'], 2: ['ifNotExists'], 3: ['references', 'checks'] },
    access: 'custom',
    addsData: true,
  },
  AlterTable: {
    ...tableAdmin,
    members: {
      1: [...ofTable, 'add', 'rename', 'drop'],
      3: ['change', 'addReferences', 'dropReferences', 'addChecks', 'dropChecks'],
      6: ['purge'],
    },
    access: 'custom',
    addsData: true,
  },
  DropTable: { ...tableAdmin, members: { 1: ofTable, 2: ['ifExists'] }, addsData: false },
  // Index commands need access to the whole tenant, because index names are tenant-wide and DropIndex names no table.
  CreateIndex: {
    ...tenantAdmin,
    members: {
      1: [...ofTable, 'index', 'columns', 'unique'],
      2: ['ifNotExists'],
      3: ['ignoreCase'],
      4: ['search'],
      5: ['partialFolding'],
    },
    addsData: true,
  },
  CreateProjection: {
    ...tableAdmin,
    members: { 1: [...ofTenant, 'projection', 'table', 'where', 'groupBy', 'aggregates'], 2: ['nulls', 'ifNotExists'] },
    access: 'custom',
    addsData: true,
  },
  DropProjection: {
    ...tenantAdmin,
    members: { 1: [...ofTenant, 'projection'], 2: ['ifExists'] },
    access: { role: 'admin', on: 'projection' },
    addsData: false,
  },
  DropIndex: { ...tenantAdmin, members: { 1: [...ofTenant, 'index'], 2: ['ifExists'] }, addsData: false },
  Insert: { ...rowWrite, members: { 1: [...ofTable, 'row', ...expiring], 2: ['returning'] }, addsData: true },
  Update: {
    ...rowWrite,
    members: { 1: [...ofTable, 'key', 'set', 'ifVersion', ...expiring], 2: ['returning'] },
    addsData: true,
  },
  Upsert: {
    ...rowWrite,
    members: { 1: [...ofTable, 'row', 'ifVersion', ...expiring], 2: ['returning'], 3: ['merge'] },
    addsData: true,
  },
  Delete: { ...rowWrite, members: { 1: [...ofTable, 'key', 'ifVersion'], 2: ['returning'] }, addsData: false },
  Transaction: {
    ...alone,
    ...inTenant,
    members: {
      1: [...ofTenant, 'if', 'commands'],
      3: ['reads', 'result', 'failure', 'fingerprint'],
      5: ['retryRejected'],
    },
    access: 'custom',
    addsData: true,
  },
  // A read is limited by the rows that it may examine instead of by a rate.
  Query: {
    ...unremembered,
    members: {
      1: ['type', 'query', ...version1QueryMembers],
      2: ['nulls'],
      3: ['having', 'with'],
      4: ['search', 'computed', 'offset'],
    },
    access: 'custom',
  },
  Checkpoint: { ...clusterAdmin, members: { 1: ofCluster }, addsData: false },
  Compact: { ...clusterAdmin, members: { 1: ofCluster }, addsData: false },
  SetBudget: { ...clusterAdmin, members: { 1: [...ofCluster, 'budgetBytes'] }, addsData: false },
  SetQuota: {
    ...clusterAdmin,
    members: { 1: [...ofTenant, ...version1Quotas], 2: ['idempotencyWindow'] },
    addsData: false,
  },
  SetRetention: { ...tenantAdmin, members: { 1: [...ofTenant, 'retainBytes', 'retainSeconds'] }, addsData: false },
  Increment: {
    ...rowWrite,
    members: { 2: [...ofTable, 'returning', 'key', ...assigning, 'where', 'nulls', 'ifVersion', ...expiring] },
    addsData: true,
  },
  InsertMany: { ...bulkWrite, members: { 2: [...ofTable, 'returning', 'rows', ...expiring] }, addsData: true },
  UpdateWhere: {
    ...bulkWrite,
    members: { 2: [...ofTable, 'returning', ...matching, ...assigning, ...expiring], 4: ['computed', 'assign'] },
    addsData: true,
  },
  DeleteWhere: {
    ...bulkWrite,
    members: { 2: [...ofTable, 'returning', ...matching], 4: ['computed'] },
    addsData: false,
  },
  // A token that lists topics may publish only to those. Otherwise its list of tables, if any, names them.
  Publish: {
    ...delivery,
    members: { 2: [...ofTenant, 'topic', 'message'] },
    access: { role: 'write', on: 'topic' },
    addsData: true,
  },
  Send: { ...delivery, members: { 2: [...ofTenant, 'inbox', 'message'] }, addsData: true },
  Schedule: {
    ...delivery,
    members: {
      2: [...ofTenant, 'timer', 'at', 'afterMs', 'everyMs', 'if', 'commands', 'ifNotExists'],
      3: ['call'],
      6: ['origin', 'scheduledAt', 'failed'],
    },
    access: 'custom',
    addsData: true,
  },
  // Cancel is exempt from the rate quota, so that a tenant can still cancel timers that are using up that quota.
  Cancel: { ...delivery, members: { 2: [...ofTenant, 'timer'] }, addsData: false, isRateLimited: false },
  RevokeTokens: {
    ...clusterAdmin,
    members: { 2: [...ofCluster, 'tokenId', 'subject', 'expiresAt'], 5: ['forTenant'] },
    addsData: false,
  },
  // ClaimKey is exempt from the rate quota, because the commands for which it claims the key are counted themselves.
  ClaimKey: {
    ...alone,
    members: { 3: [...ofTenant, 'fingerprint', 'firstCommandHash'] },
    access: 'custom',
    idempotency: 'tenant',
    addsData: false,
    isRateLimited: false,
  },
  Invoke: {
    ...alone,
    ...inTenant,
    members: { 3: [...ofTenant, 'name', 'input'], 4: ['token'], 5: ['retryRejected'] },
    access: 'custom',
    addsData: true,
  },
  // StartAction needs a tenant admin, because the command can name any caller and the action's run checks no role.
  StartAction: {
    ...ofAction,
    members: {
      4: [...ofTenant, 'name', 'input', 'runId', 'attempts', 'backoffMs', 'at', 'afterMs', 'caller', 'error'],
    },
    addsData: true,
  },
  RetryAction: { ...ofAction, members: { 4: [...ofTenant, 'runId'] }, addsData: false },
  CancelAction: { ...ofAction, members: { 4: [...ofTenant, 'runId'] }, addsData: false, isRateLimited: false },
  MoveTenant: {
    ...clusterAdmin,
    members: { 4: ['type', 'tenantId', 'move', 'step', ...ofMoveSteps] },
    idempotency: 'none',
    addsData: true,
  },
  FreezeTenant: { ...clusterAdmin, members: { 4: [...ofTenant, 'frozen'] }, addsData: false },
  SignOut: {
    ...delivery,
    members: { 5: [...ofTenant, 'subject', 'sessions', 'at', 'ttlMs'] },
    access: tenantAdmin.access,
    addsData: true,
  },
  StoreRelease: {
    ...unremembered,
    members: { 5: ['type', 'ifHead', 'put', 'remove'] },
    access: 'custom',
    addsData: true,
  },
  CarryOver: {
    ...unremembered,
    members: { 6: ['type', 'tenantId', 'lastIds', 'signOuts', 'revocations'] },
    access: 'custom',
    addsData: true,
  },
  RetryTimer: { ...ofAction, members: { 6: [...ofTenant, 'timer'] }, addsData: false, isRateLimited: false },
  SkipTimer: {
    ...tenantAdmin,
    members: { 6: [...ofTenant, 'timer', 'dueAt', 'nextAt'] },
    addsData: false,
    isRateLimited: false,
  },
  HoldWork: { ...clusterAdmin, members: { 6: [...ofTenant, 'held'] }, addsData: false },
  TimerFired: internal,
  AdvanceActions: internal,
  ContinueWork: internal,
  ReclaimHistory: internal,
} satisfies { readonly [Type in LoggedCommand['type']]: CommandDefinition<Type> };

/** The commands whose definitions have these facts. */
export type CommandWith<Facts> = CommandOf<
  {
    [Type in LoggedCommand['type']]: (typeof commandDefinitions)[Type] extends Facts ? Type : never;
  }[LoggedCommand['type']]
>;

export const isTransactionPart = (command: LoggedCommand): command is CommandWith<{ inTransaction: true }> =>
  commandDefinitions[command.type].inTransaction;

export const takesIdempotencyId = (
  command: LoggedCommand,
): command is CommandWith<{ idempotency: 'cluster' | 'tenant' }> =>
  commandDefinitions[command.type].idempotency !== 'none';

export const usesTenantWindow = (command: LoggedCommand): command is CommandWith<{ idempotency: 'tenant' }> =>
  commandDefinitions[command.type].idempotency === 'tenant';

const typeAddsData = ({ type }: Pick<LoggedCommand, 'type'>): boolean => commandDefinitions[type].addsData;

/** Whether the command can grow the state. */
export function addsData(command: LoggedCommand): boolean {
  if (command.type === 'StoreRelease') return command.put.some(({ name }) => name !== 'head');
  // Only the steps that bring a tenant in count as growth, so that a full cluster can still move a tenant away.
  if (command.type === 'MoveTenant') return command.step === 'receive' || command.step === 'store';
  return command.type === 'Transaction' ? partsOf(command).some(typeAddsData) : typeAddsData(command);
}

/** The members that each type of command may have. */
export type MemberLists<Type> = ReadonlyMap<Type, readonly string[]>;

/** Returns a lookup, by protocol version, of the commands that a client may send alone or in a transaction. */
function listMembers<Type>(inTransaction: boolean): (version: number) => MemberLists<Type> {
  const byVersion: MemberLists<Type>[] = [];
  const build = (version: number): MemberLists<Type> => {
    const lists = new Map<Type, readonly string[]>();
    for (const [type, definition] of Object.entries(commandDefinitions)) {
      const added = Object.entries<readonly string[]>(definition.members);
      const members = added.flatMap(([since, names]) => (Number(since) <= version ? names : []));
      if (members.length > 0 && (definition.inTransaction || !inTransaction)) lists.set(type as Type, members);
    }
    return lists;
  };
  return (version) => (byVersion[version] ??= build(version));
}

export const commandsIn = listMembers<CommandType>(false);
export const partsIn = listMembers<TransactionPart['type']>(true);

/** The commands that a client may send. */
export const commandTypes: readonly CommandType[] = [...commandsIn(protocolVersion).keys()];
