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
  columns: { id: { type: 'int', generated: 'id' }, organizationId: 'text', payer: 'text', euros: 'int' },
  primaryKey: ['id'],
  indexes: { byOrganization: { columns: ['organizationId'] } },
});

export const tables = { ...auth.tables, invoices };

type Reader = QueryContext['tx'];

const organizationOf = (tx: Reader, userId: string) =>
  tx.table(tables.member).query({ where: { userId }, limit: 1 }).rows[0]?.organizationId;

function booksOf(tx: Reader, userId: string) {
  const organizationId = organizationOf(tx, userId);
  if (organizationId === undefined) return null;
  const { rows } = tx.table(invoices).query({ where: { organizationId }, orderBy: [{ column: 'id' }] });
  return {
    organizationId,
    name: tx.table(tables.organization).get({ id: organizationId })?.name,
    invoices: rows.map((row) => ({ id: row.id, customer: row.payer, euros: row.euros })),
  };
}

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
        tx.table(invoices).insert({ organizationId, payer: customer, euros });
      },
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
