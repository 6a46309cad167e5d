import { defineSchema, defineTable, query, z } from '@kimberlite/functions';
import type { BetterAuthPlugin } from 'better-auth';
import { admin, organization, twoFactor } from 'better-auth/plugins';
import { type AuthOptions, type DefinedAuth, defineAuth } from '../dist/index.js';

const schema = { organization: { additionalFields: { seats: { type: 'number' } } } } as const;
const auth = defineAuth({
  plugins: [admin(), organization({ teams: { enabled: true }, schema }), twoFactor()],
  session: { additionalFields: { isKiosk: { type: 'boolean', required: false } } },
});

const tables = defineSchema({
  ...auth.tables,
  rooms: defineTable('rooms', {
    columns: { id: 'int', ownerId: 'text' },
    primaryKey: ['id'],
    references: { owner: { columns: ['ownerId'], table: 'organization' } },
  }),
});

query(z.object({}), ({ tx }) => {
  const key = { id: 'a' };
  const [room] = tx.table(tables.rooms).query({ with: { owner: true } }).rows;
  room?.owner satisfies { slug: string; seats: number; metadata: string | null } | undefined;
  tx.table(tables.member).get(key) satisfies { role: string; createdAt: Date } | null;
  tx.table(tables.team).get(key) satisfies { name: string } | null;
  tx.table(tables.twoFactor).get(key) satisfies { verified: boolean | null } | null;
  tx.table(tables.account).get(key) satisfies { providerId: string } | null;
  const session = tx.table(tables.session).get(key);
  session satisfies { activeTeamId: string | null; impersonatedBy: string | null; isKiosk: boolean | null } | null;
  // @ts-expect-error The column may be null.
  session satisfies { activeTeamId: string } | null;
  // @ts-expect-error The plugin's type has this field, but its table does not.
  return room?.owner.updatedAt;
});

// @ts-expect-error No plugin adds it.
void defineAuth({}).tables.member;
defineSchema(defineAuth({ plugins: [] as BetterAuthPlugin[] }).tables);
defineSchema(defineAuth({} as AuthOptions).tables);
export const wrap = <Options extends AuthOptions>(options: Options): DefinedAuth<Options> => defineAuth(options);

// A program that lists the tables as release 0.5.0 typed them still compiles with `Pick`.
// @ts-expect-error The other tables are missing.
({ user: 'Users' }) satisfies Record<keyof typeof auth.tables, string>;
const earlier: Pick<typeof auth.tables, 'user'> = auth.tables;
({ user: 'Users' }) satisfies Record<keyof typeof earlier, string>;
