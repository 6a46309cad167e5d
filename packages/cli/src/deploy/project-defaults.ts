/** Where a project from `kimberlite new` has its module, the source of its site, and the built site. */
export const projectDefaults = { module: 'server/app.ts', web: 'web', site: 'web/dist' } as const;
