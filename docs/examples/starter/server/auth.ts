import { defineAuth } from 'kimberlite/better-auth';

// These are better-auth's options. Add plugins and providers here, and the tables follow.
export const auth = defineAuth({
  emailAndPassword: {
    enabled: true,
    // Send this by mail before you have real users: anyone who reads the log can use the link.
    // Pass it to an action only as `await auth.seal(url)`, because an action's input is stored.
    sendResetPassword: async ({ user, url }) => console.log(`password reset for ${user.email}: ${url}`),
  },
});
