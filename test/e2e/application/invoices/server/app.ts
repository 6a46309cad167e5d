import { buffer } from 'node:stream/consumers';
import {
  action,
  defineFunctions,
  defineTable,
  mutation,
  query,
  type QueryContext,
  reject,
  route,
  z,
} from 'kimberlite/functions';
import PDFDocument from 'pdfkit';
import { auth } from './auth.js';

const invoices = defineTable('invoices', {
  columns: {
    id: { type: 'int', generated: 'id' },
    organizationId: 'text',
    number: 'int',
    payer: 'text',
    euros: 'int',
    // open, overdue, paying or paid
    state: 'text',
  },
  primaryKey: ['id'],
  indexes: { byOrganization: { columns: ['organizationId'] } },
});

const payments = defineTable('payments', {
  columns: {
    id: { type: 'int', generated: 'id' },
    organizationId: 'text',
    invoiceId: 'int',
    chargeId: { type: 'text', nullable: true },
  },
  primaryKey: ['id'],
  indexes: { paymentsByOrganization: { columns: ['organizationId'] } },
});

export const tables = { ...auth.tables, invoices, payments };

/** So short that invoices become overdue during a test. */
const termMs = 2000;

type Reader = QueryContext['tx'];

const organizationOf = (tx: Reader, userId: string) =>
  tx.table(tables.member).query({ where: { userId }, limit: 1 }).rows[0]?.organizationId;

function nextNumber(tx: Reader, organizationId: string): number {
  const { rows } = tx.table(invoices).query({ where: { organizationId }, aggregates: { count: 'count' } });
  return (rows[0]?.count ?? 0) + 1;
}

const isUnpaid = (state: string | undefined) => state === 'open' || state === 'overdue';

function booksOf(tx: Reader, userId: string) {
  const organizationId = organizationOf(tx, userId);
  if (organizationId === undefined) return null;
  const { rows } = tx.table(invoices).query({ where: { organizationId }, orderBy: [{ column: 'id' }] });
  return {
    organizationId,
    name: tx.table(tables.organization).get({ id: organizationId })?.name,
    invoices: rows.map((row) => ({
      id: row.id,
      number: row.number,
      customer: row.payer,
      euros: row.euros,
      state: row.state,
    })),
    payments: tx.table(payments).query({ where: { organizationId }, select: ['id', 'invoiceId', 'chargeId'] }).rows,
  };
}

const byId = z.object({ id: z.int() });
const mail = z.object({ to: z.string(), subject: z.string(), sealed: z.string() });

export default defineFunctions(
  {
    ...auth.functions,

    version: query(z.object({}), () => 'Version 1', { public: true }),

    me: query(
      z.object({}),
      ({ tx, caller }) => tx.table(tables.user).get({ id: caller.id }, { select: ['name', 'twoFactorEnabled'] }),
      { public: true },
    ),

    books: query(z.object({}), ({ tx, caller }) => booksOf(tx, caller.id)),
    booksOf: query(z.string(), ({ tx }, userId) => booksOf(tx, userId), { role: 'internal' }),

    addInvoice: mutation(
      z.object({ customer: z.string().max(200), euros: z.int() }),
      ({ tx, caller }, { customer, euros }) => {
        const organizationId = organizationOf(tx, caller.id);
        if (organizationId === undefined) return reject('NoOrganization');
        const number = nextNumber(tx, organizationId);
        const { id } = tx.table(invoices).insert({ organizationId, number, payer: customer, euros, state: 'open' }).row;
        tx.schedule(`overdue:${id}`, { afterMs: termMs }, 'markOverdue', { id });
        return { id, number };
      },
    ),
    markOverdue: mutation(
      byId,
      ({ tx }, key) => {
        if (tx.table(invoices).get(key)?.state === 'open') tx.table(invoices).update(key, { state: 'overdue' });
      },
      { role: 'internal' },
    ),

    payInvoice: action(byId, async ({ call }, key) => {
      const begun = await call('beginPayment', key);
      if (!begun.ok) return reject(begun.error);
    }),
    beginPayment: mutation(
      byId,
      ({ tx, caller }, key) => {
        const invoice = tx.table(invoices).get(key);
        if (!invoice || invoice.organizationId !== organizationOf(tx, caller.id)) return reject('NoSuchInvoice');
        if (!isUnpaid(invoice.state)) return reject('AlreadyPaid');
        const { id: invoiceId, organizationId, euros } = invoice;
        tx.table(invoices).update(key, { state: 'paying' });
        const { row } = tx.table(payments).insert({ organizationId, invoiceId, chargeId: null });
        tx.start('charge', { paymentId: row.id, invoiceId, euros });
      },
      { role: 'internal' },
    ),
    isCharged: query(byId, ({ tx }, key) => tx.table(payments).get(key)?.chargeId != null, { role: 'internal' }),
    charge: action(
      z.object({ paymentId: z.int(), invoiceId: z.int(), euros: z.int() }),
      async ({ call, runId, signal }, payment) => {
        const { paymentId, invoiceId } = payment;
        if (await call('isCharged', { id: paymentId })) return;
        const response = await fetch(String(process.env.PAY_URL), {
          method: 'POST',
          headers: { 'content-type': 'application/json', 'idempotency-key': runId },
          body: JSON.stringify(payment),
          signal,
        });
        if (!response.ok) throw new Error(`the payment provider answered ${response.status}`);
        const { id } = (await response.json()) as { id: string | number };
        await call('markPaid', { paymentId, invoiceId, chargeId: String(id) });
      },
      { role: 'internal', timeoutMs: 30_000 },
    ),
    markPaid: mutation(
      z.object({ paymentId: z.int(), invoiceId: z.int(), chargeId: z.string() }),
      ({ tx }, { paymentId, invoiceId, chargeId }) => {
        tx.table(payments).update({ id: paymentId }, { chargeId });
        tx.table(invoices).update({ id: invoiceId }, { state: 'paid' });
      },
      { role: 'internal' },
    ),

    // A link sends the session's cookie and no token, so the route is public.
    exportPdf: route(
      'GET /api/invoices.pdf',
      async (context, { headers }) => {
        const session = await auth.run(context, (api) => api.getSession({ headers }));
        const books = session && ((await context.call('booksOf', session.user.id)) as ReturnType<typeof booksOf>);
        if (books === null) return new Response('Sign in, and join an organization.', { status: 403 });
        const pdf = new PDFDocument({ compress: false });
        pdf.font('Times-Bold').text(`Invoices of ${books.name}`).font('Helvetica');
        for (const { customer, euros } of books.invoices) pdf.text(`${customer}: ${euros} EUR`);
        pdf.end();
        return new Response(new Uint8Array(await buffer(pdf)), {
          headers: { 'content-type': 'application/pdf', 'content-disposition': 'attachment' },
        });
      },
      { public: true },
    ),

    queueMail: mutation(mail, ({ tx }, input) => void tx.start('sendMail', input), { role: 'internal' }),
    sendMail: action(
      mail,
      async (context, { to, subject, sealed }) => {
        const response = await fetch(String(process.env.MAIL_URL), {
          method: 'POST',
          headers: { 'content-type': 'application/json', 'idempotency-key': context.runId },
          body: JSON.stringify({ to, subject, text: await auth.unseal(context, sealed) }),
          signal: context.signal,
        });
        if (!response.ok) throw new Error(`the mail provider answered ${response.status}`);
      },
      { role: 'internal', timeoutMs: 30_000 },
    ),
  },
  { edition: '0.6' },
);
