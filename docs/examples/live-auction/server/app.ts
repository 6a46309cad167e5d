// A live auction. Each lot has a room, whose members bid, chat and see each other's cursors.
import { defineAuth } from 'kimberlite/better-auth';
import { channel, defineFunctions, defineSchema, defineTable, guard, inbox, mutation, query, reject, z } from 'kimberlite/functions';

const auth = defineAuth({ emailAndPassword: { enabled: true } });

export const tables = defineSchema({
  ...auth.tables,
  lots: defineTable('lots', {
    columns: {
      id: { type: 'int', generated: 'id' },
      title: 'text',
      seller: 'text',
      price: { type: 'int', default: 0 },
      leader: { type: 'text', nullable: true },
      closesAt: 'timestamp',
      isOpen: { type: 'bool', default: true },
    },
    primaryKey: ['id'],
  }),
  members: defineTable('members', {
    // A removed member keeps the row, and so cannot join again.
    columns: { lot: 'int', user: 'text', isRemoved: { type: 'bool', default: false } },
    primaryKey: ['lot', 'user'],
    references: { account: { columns: ['user'], table: 'user' } },
  }),
});
const { lots, members } = tables;

const inLot = z.object({ lot: z.int() });
const isMember = guard(({ tx, caller }, { lot }: { lot: number }) => {
  const member = tx.table(members).get({ lot, user: caller.id });
  if (member === null) return reject('NotAMember');
  if (member.isRemoved) return reject('Removed');
});

const room = channel(inLot, {
  message: z.object({ kind: z.enum(['chat', 'event']), user: z.string(), text: z.string() }),
  presence: z.object({ cursor: z.object({ x: z.number().min(0).max(1), y: z.number().min(0).max(1) }).nullable() }),
  guard: isMember,
});
const outbid = inbox(z.object({ title: z.string(), price: z.int() }));

export default defineFunctions({
  ...auth.functions,
  room,
  outbid,

  me: query(z.object({}), ({ tx, caller }) => tx.table(tables.user).get({ id: caller.id }, { select: ['id', 'name'] }), { public: true }),

  lots: query(z.object({}), ({ tx }) =>
    tx.table(lots).query({ select: ['id', 'title', 'isOpen'], orderBy: [{ column: 'id', direction: 'desc' }], limit: 20 }).rows,
  ),

  // Only the guard reads `caller`, so all members share one run of this query.
  lot: query(inLot, ({ tx }, { lot }) => {
    const row = tx.table(lots).get({ id: lot });
    if (row === null) return reject('NoSuchLot');
    return { ...row, members: tx.table(members).query({ where: { lot }, select: ['user', 'account.name', 'isRemoved'] }).rows };
  }, { guard: isMember }),

  sell: mutation(z.object({ title: z.string().trim().min(1).max(60), seconds: z.int().min(1).max(3600) }), ({ tx, caller, now }, { title, seconds }) => {
    const closesAt = new Date(now.getTime() + seconds * 1000);
    const { id: lot } = tx.table(lots).insert({ title, seller: caller.id, closesAt }).row;
    tx.table(members).insert({ lot, user: caller.id });
    tx.schedule(`close:${lot}`, { at: closesAt }, 'close', { lot });
    return lot;
  }),

  join: mutation(inLot, ({ tx, caller }, { lot }) => {
    if (tx.table(lots).get({ id: lot }) === null) return reject('NoSuchLot');
    if (tx.table(members).get({ lot, user: caller.id }) === null) tx.table(members).insert({ lot, user: caller.id });
  }),

  // The price, the room's message and the notice commit together.
  bid: mutation(inLot.extend({ price: z.int().max(1_000_000) }), ({ tx, caller, now }, { lot, price }) => {
    const before = tx.table(lots).get({ id: lot });
    if (before === null || now >= before.closesAt) return reject('Closed');
    if (caller.id === before.seller) return reject('OwnLot');
    if (price <= before.price) return reject('TooLow');
    tx.table(lots).update({ id: lot }, { price, leader: caller.id });
    tx.channel(room, { lot }).publish({ kind: 'event', user: caller.id, text: `bids $${price}` });
    if (before.leader !== null && before.leader !== caller.id)
      tx.channel(outbid, { user: before.leader }).publish({ title: before.title, price });
  }, { guard: isMember }),

  say: mutation(inLot.extend({ text: z.string().trim().min(1).max(500) }), ({ tx, caller }, { lot, text }) => {
    tx.channel(room, { lot }).publish({ kind: 'chat', user: caller.id, text });
  }, { guard: isMember }),

  // This write is all that a removal takes: the guard ends the member's subscriptions and presence.
  remove: mutation(inLot.extend({ user: z.string() }), ({ tx, caller }, { lot, user }) => {
    if (tx.table(lots).get({ id: lot })?.seller !== caller.id || user === caller.id) return reject('NotAllowed');
    tx.table(members).update({ lot, user }, { isRemoved: true });
    tx.channel(room, { lot }).publish({ kind: 'event', user, text: 'was removed' });
  }),

  close: mutation(inLot, ({ tx }, { lot }) => {
    tx.table(lots).update({ id: lot }, { isOpen: false });
    const sold = tx.table(lots).get({ id: lot });
    if (sold?.leader) tx.channel(room, { lot }).publish({ kind: 'event', user: sold.leader, text: `wins at $${sold.price}` });
  }, { role: 'internal' }),
}, { edition: '0.7' });
