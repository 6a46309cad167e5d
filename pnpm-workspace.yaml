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
  bufferutil: false
  esbuild: false
  msgpackr-extract: false
# better-auth accepts kysely 0.29 too, which needs Node 22.
overrides:
  kysely: ^0.28.17
