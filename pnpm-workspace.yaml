packages:
  - packages/*
  - sim
  - test
# npm reads the root manifest during a git install and rejects `workspace:*`, so these are linked by hoisting.
publicHoistPattern:
  - '@kimberlite/auth'
  - '@kimberlite/better-auth'
  - '@kimberlite/cli'
  - '@kimberlite/client'
  - '@kimberlite/functions'
  - '@kimberlite/machine'
  - '@kimberlite/testing'
# wire's entry point re-exports the adapter's released names.
ignoreWorkspaceCycles: true
engineStrict: true
autoInstallPeers: false
allowBuilds:
  esbuild: false
  msgpackr-extract: false
# pnpm waits a day before it installs a release. It lists here those that were pinned sooner; older entries can go.
minimumReleaseAgeExclude:
  - '@aws-sdk/types@3.975.5'
  - '@aws-sdk/xml-builder@3.972.49'
  - '@better-auth/core@1.7.33'
  - '@better-auth/drizzle-adapter@1.7.33'
  - '@better-auth/kysely-adapter@1.7.33'
  - '@better-auth/memory-adapter@1.7.33'
  - '@better-auth/mongo-adapter@1.7.33'
  - '@better-auth/prisma-adapter@1.7.33'
  - '@better-auth/telemetry@1.7.33'
  - better-auth@1.7.33
  - better-call@1.4.10
  - zod@4.7.4
permissions:
  arktype:
    skills: false
