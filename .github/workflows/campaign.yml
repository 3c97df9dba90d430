# A campaign of the simulator on 16 machines. It runs weekly, and when somebody starts it (Actions, Campaign, Run workflow).
name: Campaign
on:
  schedule: [{ cron: "17 2 * * 0" }]
  workflow_dispatch:
    inputs:
      protocol:
        description: What to simulate
        type: choice
        options: [raft, raft-leases, raft-membership, paxos, paxos-membership, pbft, registers]
        default: raft
      seeds: { description: Number of seeds of all machines together, default: "160000" }
      from: { description: First seed, default: "1" }
permissions: { contents: read }
# A scheduled run has no inputs. Its number makes it search new seeds each week.
env:
  PROTOCOL: ${{ inputs.protocol || 'raft' }}
  FROM: ${{ inputs.from || format('{0}000000', github.run_number) }}
  SEEDS: ${{ inputs.seeds || '160000' }}

jobs:
  part:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix: { part: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16] }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: "^26.15", cache: npm }
      - run: npm ci
      - run: npx polder hunt --protocol "$PROTOCOL" --from "$FROM" --seeds "$SEEDS" --part "$PART" --keep-going
        env:
          PART: ${{ matrix.part }}/${{ strategy.job-total }}
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with: { name: "part-${{ matrix.part }}", path: polder-traces }

  # The shipped member in the simulator.
  server:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        scenario: [randomFaults, aimedFaults, divergedMember, embeddedState, lastingConditions, brokenLinks, soundLinks]
        include:
          - { scenario: overload, seeds: 200 }
          - { scenario: slowMember, seeds: 200 }
          - { scenario: equallySlow, seeds: 200 }
          - { scenario: slowLeadership, seeds: 20 }
          - { scenario: registersOverload, seeds: 20 }
          - { scenario: pbftOverload, seeds: 20 }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: "^26.15", cache: npm }
      - run: npm ci
      - run: npm run hunt:server -- --export "$SCENARIO" --from "$FROM" --seeds "$SEEDS" --keep-going
        env:
          SCENARIO: ${{ matrix.scenario }}
          SEEDS: ${{ matrix.seeds || 400 }}
      - uses: actions/upload-artifact@v4
        if: ${{ failure() }}
        with: { name: "server-${{ matrix.scenario }}", path: polder-traces }

  # The searches in the tests, with their full seed counts instead of CI's samples.
  tests:
    runs-on: ubuntu-latest
    container: { image: "node:26.15-bookworm", options: --privileged --init }
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/run
        env: { POLDER_FULL_SEEDS: "1" }

  result:
    needs: part
    # A part that found a violation has failed.
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: "^26.15", cache: npm }
      - run: npm ci
      - uses: actions/download-artifact@v4
        with: { path: polder-traces, merge-multiple: true }
      - run: npx polder hunt merge polder-traces/part-*.json
