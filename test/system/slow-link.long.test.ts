/** The gRPC client, at a round trip of 1.5 s from a healthy cluster in the simulator. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LOCAL_LATENCY, NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { simulatedCluster } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { root } from '@polder/test-support/tree';
import { milliseconds, play, program, scenario, seconds } from '@polder/testing';
import { expect, test } from 'vitest';

const ONE_WAY = { type: 'uniform', minUs: milliseconds(750), maxUs: milliseconds(750) } as const;
const LATENCY = {
  type: 'links',
  placeOf: [0, 1, 1, 1],
  between: [
    [LOCAL_LATENCY, ONE_WAY],
    [ONE_WAY, LOCAL_LATENCY],
  ],
} as const;

/** Runs `body` with a connected `store` and its `dialCount`. Resolves with the violation, or with null. */
async function runClient(body: string, onEvent = (_view) => true, members = 1) {
  const { hosts, endpoints } = simulatedCluster({ members });
  const file = join(temporaryDirectory(), 'main.mjs');
  const source = `
    import assert from 'node:assert';
    import { setTimeout as sleep } from 'node:timers/promises';
    import { GrpcClient } from '${root}/packages/client/dist/grpc/client.js';
    import { connect } from '${root}/packages/client/dist/index.js';
    let isDone = false;
    polder.expose(() => isDone);
    setInterval(() => {}, 100); // Keeps the process alive, and gives onEvent its turns.
    let dialCount = 0;
    const dial = GrpcClient.connect;
    GrpcClient.connect = (...args) => (dialCount++, dial(...args));
    await sleep(5_000); // The member starts meanwhile.
    const store = await connect(${JSON.stringify(endpoints)});
    ${body}
    isDone = true;`;
  writeFileSync(file, source);
  const settled = ([isDone]) => (isDone ? null : 'the client still runs');
  const replicas = await program(file, { members: 1, hosts, operation: () => null, settled });
  const slow = scenario({ replicas, latency: LATENCY }).always({ name: 'Script', holds: onEvent });
  return (await play(slow.eventually('the client ends', { withinUs: seconds(60) }), 1)).violation;
}

test('a client connects within the default timeout', async () => {
  expect(await runClient('')).toBeNull();
});

test('the first lease is granted within the default timeout, and renewed over one connection', async () => {
  const body = `
    const lease = await store.lease({ ttl: '10s' });
    await sleep(30_000);
    assert.deepStrictEqual([lease.lost.aborted, dialCount], [false, 2]);`;
  expect(await runClient(body)).toBeNull();
});

test('a lock is released while its connection is being replaced, because the link has turned slow', async () => {
  // The first renewal is due after a third of the ttl, and counts as unanswered a second later.
  const body = `
    await sleep(20_000 - performance.now());
    const lock = await store.lock('a');
    await sleep(4_500);
    assert.strictEqual(dialCount, 3);
    await lock.release();`;
  const slowDownLater = ({ simulation }) => {
    const latency = simulation.nowUs < seconds(21) ? LOCAL_LATENCY : LATENCY;
    simulation.setNetworkConditions({ ...NORMAL_NETWORK, latency });
    return true;
  };
  // With fewer members, the client's frequent probes would measure the slow link before the renewal.
  expect(await runClient(body, slowDownLater, 3)).toBeNull();
});
