# Runs the steps of .ci/run side by side: the first tier for pull requests and the main branch, and the others before a release and at night.
name: Checks

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: '17 2 * * *'
  workflow_call:
    inputs:
      release:
        type: boolean

permissions:
  contents: read

env:
  TIER: ${{ inputs.release && '--release' || github.event_name == 'schedule' && '--all' || '' }}
  CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The steps depend on what has changed.
          persist-credentials: false
      - id: list
        # Every job runs `install`. `machines` needs a test cluster that can add and stop machines.
        run: |
          names=$(.ci/run ${TIER:+"$TIER"} --list | jq --raw-input --compact-output 'split(" ") - ["install", "machines"]')
          echo "names=$names" >> "$GITHUB_OUTPUT"

  step:
    needs: plan
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.plan.outputs.names) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests run the commits of earlier releases.
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      - uses: azure/setup-helm@v5
        if: startsWith(matrix.step, 'kube')
        with:
          version: v3.19.0
      - uses: helm/kind-action@v1
        if: startsWith(matrix.step, 'kube')
        with:
          version: v0.33.0
          node_image: kindest/node:${{ matrix.step == 'kube_older' && 'v1.34.11' || 'v1.37.0' }}
          kubectl_version: ${{ matrix.step == 'kube_older' && 'v1.34.11' || 'v1.37.0' }}
          cluster_name: insi
          wait: 180s
      - name: Allow the user namespaces that some tests need
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      # In the later tiers, `kube` leaves out some files on kind. The table only says so if all others have passed.
      - run: .ci/run ${TIER:+"$TIER"} install "$STEP" || grep '^kube.*what cannot run on kind' build/ci/steps.txt
        env:
          STEP: ${{ matrix.step }}
          KIND_CLUSTER_NAME: insi
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: logs-${{ matrix.step }}
          path: build/ci

  macos:
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - name: Start a node, write a value, restart the node, and read the value
        run: |
          start() {
            node dist/bin/insid.js --host --config cluster.yaml &
            curl --fail --silent --show-error --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:8081/readyz
          }
          stop() { kill $!; wait $!; }
          start
          node dist/bin/insic.js --root set greeting Hello
          stop
          start
          test "$(node dist/bin/insic.js --root get greeting)" = Hello
          stop

  # One name for branch protection to require.
  checks:
    needs: [step, macos]
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - run: test "$RESULTS" = success,success
        env:
          RESULTS: ${{ join(needs.*.result, ',') }}
