# This file keeps the folder out of the workspace of the repository.
engineStrict: true
autoInstallPeers: false
