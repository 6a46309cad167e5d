import type { ClientCommand, KernelError, LoggedCommand } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';

// `ifNotExists` and `ifExists`. They excuse only the named object: a missing tenant or table is still rejected, and so
// is a name that belongs to another kind of object or to an index or projection of another table.

type Conditional = Extract<ClientCommand, { readonly type: `${'Create' | 'Drop'}${string}` | 'DeleteTenant' }>;

function isDone(draft: Draft, command: Conditional): boolean {
  const { tenantId } = command;
  if (draft.tenant(tenantId) === undefined) return command.type === 'DeleteTenant';
  const isFree = (name: string): boolean =>
    draft.table(tenantId, name) === undefined && !draft.projections.has(namedKey(tenantId, name));
  switch (command.type) {
    case 'CreateTenant':
      return true;
    case 'DeleteTenant':
      return false;
    case 'CreateTable':
      return draft.table(tenantId, command.table) !== undefined;
    case 'DropTable':
      return isFree(command.table);
    case 'CreateIndex':
      return draft.indexes.get(namedKey(tenantId, command.index))?.table === command.table;
    case 'DropIndex':
      return !draft.indexes.has(namedKey(tenantId, command.index));
    case 'CreateProjection':
      return draft.projections.get(namedKey(tenantId, command.projection))?.table === command.table;
    case 'DropProjection':
      return isFree(command.projection);
  }
}

const maySkip = (command: LoggedCommand): boolean =>
  ('ifExists' in command ? command.ifExists : 'ifNotExists' in command && command.ifNotExists) === true;

export const isSkipped = (draft: Draft, command: LoggedCommand): boolean =>
  command.type !== 'Schedule' && maySkip(command) && isDone(draft, command as Conditional);

/** Applies the command, unless its option allows skipping it and there is nothing to do. */
export function applyOrSkip<C extends Conditional>(
  draft: Draft,
  command: C,
  apply: (draft: Draft, command: C) => KernelError | undefined,
): KernelError | undefined {
  if (!maySkip(command)) return apply(draft, command);
  const skipped = isDone(draft, command);
  const failure = skipped ? undefined : apply(draft, command);
  if (failure === undefined) draft.context.result = { ...draft.context.result, skipped };
  return failure;
}
