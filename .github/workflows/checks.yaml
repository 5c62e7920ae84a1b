# Runs .ci/run for pull requests and for the main branch, and with --all every night and before a release.
name: Checks

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: '17 2 * * *'
  workflow_call:
    inputs:
      all:
        type: boolean

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests run the commit of the latest release.
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
      - name: Allow the user namespaces that some tests need
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run ${{ (inputs.all || github.event_name == 'schedule') && '--all' || '' }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs
          path: build/ci
