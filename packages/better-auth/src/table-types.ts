// The types of the tables that `tables.ts` derives. They assume better-auth's own names, and ids that are text.
import type { TableDefinition } from '@kimberlite/functions';
import type { Account, BetterAuthOptions, Session, Verification } from 'better-auth';

type TypeName<T> = T extends boolean ? 'bool' : T extends number ? 'float' : T extends Date ? 'timestamp' : 'text';

/** The columns that hold the members of a row. */
export type ColumnsOf<R> = {
  readonly [Name in keyof R & string]: undefined extends R[Name]
    ? `${TypeName<NonNullable<R[Name]>>}?`
    : TypeName<R[Name]>;
};

type TableOf<Row, Name extends string> = TableDefinition<ColumnsOf<Row>, 'id', Name, Record<never, never>>;

type Member<T, Name> = T extends unknown ? (Name extends keyof T ? NonNullable<T[Name]> : never) : never;
/** The names in any type of a union, apart from index signatures. */
type Names<T> = T extends unknown ? (string extends keyof T ? never : keyof T & string) : never;
type Known<T> = T extends unknown ? (string extends keyof T ? never : T) : never;

type Values = { boolean: boolean; number: number; date: Date };
type ValueOf<Field> =
  | (Field extends { type: infer Type extends keyof Values } ? Values[Type] : string)
  | (Field extends { required: false } ? undefined : never);
type RowOf<Fields> = { [Name in Names<Fields>]: ValueOf<Member<Known<Fields>, Name>> };

type Plugins<Options> = Member<Member<Options, 'plugins'>, number>;
type Schemas<Options> = Known<Member<Plugins<Options>, 'schema'>>;
type Organization<Options> = Extract<Plugins<Options>, { id: 'organization' }>;
type GivenSchema<Plugin> = Plugin extends { options: { schema: infer Schema } } ? Schema : never;

/** The organization plugin's types leave out its additional fields. */
type AddedRow<Options, Model> = RowOf<
  Member<Member<Options | GivenSchema<Organization<Options>>, Model>, 'additionalFields'>
>;

/** Where the organization plugin's types differ from its tables. */
type Corrected<Row, Model> = Model extends 'organization'
  ? Omit<Row, 'updatedAt'> & { metadata?: string }
  : Model extends 'invitation'
    ? Omit<Row, 'role' | 'expiresAt'> & { role?: string; expiresAt: Date }
    : Row;

type PluginRow<Options, Model> = Corrected<
  RowOf<Member<Member<Schemas<Options>, Model>, 'fields'>>,
  [Organization<Options>] extends [never] ? '' : Model
>;

interface CoreRows {
  session: Session;
  account: Account;
  verification: Verification;
}

/**
 * The tables of sessions, accounts, verifications and plugins. Their types assume better-auth's own names, and ids that
 * are text.
 */
export type AuthTables<Options extends BetterAuthOptions> = {
  readonly [Model in Exclude<keyof CoreRows | Names<Schemas<Options>>, 'user'>]: TableOf<
    (Model extends keyof CoreRows ? CoreRows[Model] : { id: string }) &
      PluginRow<Options, Model> &
      AddedRow<Options, Model>,
    Model
  >;
};
