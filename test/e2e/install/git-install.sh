#!/usr/bin/env bash
# Installs the current commit from a git URL, in a project and globally, and runs a drill from the result.
# Not part of `npm test`: each install needs the npm registry and a full build.
set -euo pipefail
url="git+file://$(git rev-parse --show-toplevel)#$(git rev-parse HEAD)"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

echo '{}' >package.json
npm install "$url"
node --input-type=module --eval "import { connect } from 'kimberlite/client'"
node_modules/.bin/kimberlite --version

npm install --global --prefix "$work/global" "$url"
global/bin/kimberlite drill kill-primary --rounds 1 --acknowledged 100
