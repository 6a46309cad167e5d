packages:
  - packages/*
  - sim
  - test
# npm reads the root manifest during a git install and rejects `workspace:*`, so these are linked by hoisting.
publicHoistPattern:
  - '@kimberlite/auth'
  - '@kimberlite/cli'
  - '@kimberlite/client'
  - '@kimberlite/functions'
  - '@kimberlite/machine'
  - '@kimberlite/testing'
engineStrict: true
autoInstallPeers: false
allowBuilds:
  bufferutil: false
  esbuild: false
  msgpackr-extract: false
