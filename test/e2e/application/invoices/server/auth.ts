import { genericOAuth, organization, twoFactor } from 'better-auth/plugins';
import { defineAuth } from 'kimberlite/better-auth';

const { OAUTH_URL, OAUTH_SECRET } = process.env;

export const auth = defineAuth({
  appName: 'Invoices',
  emailAndPassword: { enabled: true, requireEmailVerification: true },
  emailVerification: {
    autoSignInAfterVerification: true,
    sendVerificationEmail: ({ user, url }) => queueMail(user.email, 'Verify your address', url),
  },
  plugins: [
    organization({ sendInvitationEmail: ({ email, id }) => invite(email, id) }),
    twoFactor(),
    genericOAuth({
      config: [
        {
          providerId: 'directory',
          clientId: 'invoices',
          clientSecret: OAUTH_SECRET,
          authorizationUrl: `${OAUTH_URL}/authorize`,
          tokenUrl: `${OAUTH_URL}/token`,
          userInfoUrl: `${OAUTH_URL}/user`,
        },
      ],
    }),
  ],
});

function invite(to: string, id: string): Promise<void> {
  return queueMail(to, 'You are invited', `${auth.context().origin}/?invitation=${id}`);
}

async function queueMail(to: string, subject: string, text: string): Promise<void> {
  await auth.context().call('queueMail', { to, subject, sealed: await auth.seal(text) });
}
