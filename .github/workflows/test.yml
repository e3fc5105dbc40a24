name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        target:
          - test
          - test-integration SHARD=e2e
          - test-integration SHARD=fault
          - test-integration SHARD=race
          - test-integration SHARD=plain
    uses: ./.github/workflows/make.yml
    with:
      target: ${{ matrix.target }}
      timeout: 30
