name: make

on:
  workflow_call:
    inputs:
      target: {type: string, required: true}
      timeout: {type: number, required: true} # in minutes, for an empty cache

jobs:
  make:
    name: make ${{ inputs.target }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.timeout }}
    container:
      # The tests need Debian's packages, and root to create namespaces and to mount file systems.
      image: golang:1.27-bookworm
      options: --privileged --init
      volumes:
        - /tmp # the overlay mounts of container images cannot be on the container's own overlay
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # for the version, and to build the last release
      - name: Trust the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Keep modules and the build cache
        uses: actions/cache@v4
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/staticcheck
          # A cache never changes once it is saved, so each commit saves its own and starts from the latest.
          key: ${{ inputs.target }}/${{ hashFiles('**/go.sum') }}/${{ github.sha }}
          restore-keys: ${{ inputs.target }}/${{ hashFiles('**/go.sum') }}/
      - name: Install bzip2, which unpacks micromamba
        if: inputs.target != 'test'
        run: apt-get update -qq && apt-get install -y -qq bzip2
      - uses: mamba-org/setup-micromamba@v2
        if: inputs.target != 'test'
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install the tools that test packages
        if: inputs.target == 'test-all'
        run: apt-get install -y -qq --no-install-recommends mmdebstrap systemd-container vagrant rpm lintian
          user-mode-linux kmod e2fsprogs
      - run: make ${{ inputs.target }} ARGS=-count=1
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: events-${{ inputs.target }}
          path: build/test/events*.json
          if-no-files-found: ignore
