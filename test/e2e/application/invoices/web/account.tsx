import { useState } from 'react';
import { auth } from './client.js';
import { Form } from './form.js';

const CodeForm = () => (
  <Form name="Verify code" fields={['code']} submit={(values) => auth.twoFactor.verifyTotp(values)} />
);

export function SignIn() {
  const [needsCode, setNeedsCode] = useState(false);
  if (needsCode) return <CodeForm />;
  return (
    <>
      <Form name="Sign up" fields={['name', 'email', 'password']} submit={(values) => auth.signUp.email(values)} />
      <Form
        name="Sign in"
        fields={['email', 'password']}
        submit={(values) =>
          auth.signIn.email(values, { onSuccess: ({ data }) => setNeedsCode(data.twoFactorRedirect) })
        }
      />
      <Form
        name="Use Directory"
        submit={() => auth.signIn.social({ provider: 'directory', callbackURL: location.href })}
      />
    </>
  );
}

export function AddSecondFactor() {
  const [uri, setUri] = useState('');
  if (uri)
    return (
      <>
        <code>{uri}</code>
        <CodeForm />
      </>
    );
  return (
    <Form
      name="Add second factor"
      fields={['password']}
      submit={(values) => auth.twoFactor.enable(values, { onSuccess: ({ data }) => setUri(data.totpURI) })}
    />
  );
}
