import { createHooks } from 'kimberlite/react';
import { createRoot } from 'react-dom/client';
import type app from '../server/app.js';
import { AddSecondFactor, SignIn } from './account.js';
import { auth, client } from './client.js';
import { Form } from './form.js';

const { Provider, useConnection, useMutation, useQuery } = createHooks<typeof app>();
const invitationId = new URLSearchParams(location.search).get('invitation');

function Join() {
  if (invitationId)
    return <Form name="Accept invitation" submit={() => auth.organization.acceptInvitation({ invitationId })} />;
  return (
    <Form
      name="Create organization"
      fields={['name']}
      submit={({ name }) => auth.organization.create({ name, slug: name.toLowerCase() })}
    />
  );
}

function Books() {
  const { value: books, error } = useQuery('books', {});
  const addInvoice = useMutation('addInvoice');
  if (error) return <p role="alert">{error.message}</p>;
  if (books === undefined) return null;
  if (books === null) return <Join />;
  const { organizationId, name, invoices } = books;
  return (
    <>
      <h2>{name}</h2>
      <Form
        name="Invite"
        fields={['email']}
        submit={({ email }) => auth.organization.inviteMember({ email, organizationId, role: 'member' })}
      />
      <Form
        name="Add invoice"
        fields={['customer', 'euros']}
        submit={({ customer, euros }) => addInvoice({ customer, euros: Number(euros) })}
      />
      <a href="/api/invoices.pdf">Export as PDF</a>
      <ol>
        {invoices.map(({ id, customer, euros }) => (
          <li key={id}>{`${customer}: ${euros} EUR`}</li>
        ))}
      </ol>
    </>
  );
}

function App() {
  const { status } = useConnection();
  const { value: version } = useQuery('version', {});
  const { value: me } = useQuery('me', {});
  return (
    <>
      <p role="status">{`${version ?? 'Loading'}, ${status}`}</p>
      {me === null && <SignIn />}
      {me && (
        <>
          <p>Signed in as {me.name}</p>
          <Form name="Sign out" submit={() => auth.signOut()} />
          {me.twoFactorEnabled ? <p>You have a second factor.</p> : <AddSecondFactor />}
          <Books />
        </>
      )}
    </>
  );
}

createRoot(document.body.appendChild(document.createElement('main'))).render(
  <Provider client={client}>
    <App />
  </Provider>,
);
