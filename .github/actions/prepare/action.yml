name: Prepare
description: Install the programs that the tests need into a Debian container, and build the checkout.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - shell: bash
      run: |
        # The tests read earlier releases from git, and the checkout belongs to the runner's user.
        git config --system --add safe.directory '*'
        .ci/run --install-only
        echo "$HOME/.cache/kimberlite-ci-tools/bin" >>"$GITHUB_PATH"
        npm run build
