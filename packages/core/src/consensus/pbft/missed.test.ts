import { describe, expect, it } from 'vitest';
import { CLIENT, MS, PbftCluster } from '../../verification/protocols/pbft/manual-cluster.ts';

/** More than a member learns from the others within this time. */
const REQUESTS = 120;
const TIMING = { viewTimeoutUs: 150 * MS };

const isAway = (from: number, to: number): boolean => from === 4 || to === 4;

describe('a member that has missed what the others did', () => {
  it('stays in their view after a restart, while it catches up', () => {
    const four = new PbftCluster(4, { timing: TIMING, shape: { checkpointEvery: 256, window: 512 } });
    four.crash(4);
    for (let n = 1; n <= REQUESTS; n++) {
      four.tell(four.request(CLIENT, n, 'x', n));
      four.run(MS);
    }
    four.start(4);
    four.tell(four.request(CLIENT + 1, 1, 'x', 0), [4]);
    four.run(2_000 * MS);
    expect(four.status(4)).toMatchObject({ view: 0, active: true, executed: REQUESTS + 1, waiting: 0 });
  });

  it('stays in their view after a pause', () => {
    const four = new PbftCluster(4, { timing: TIMING });
    four.cut = isAway;
    four.tell(four.request(CLIENT, 1, 'x', 1), [4]);
    four.crash(4);
    four.run(1_000 * MS);
    const paused = four.members.get(4);
    if (paused !== undefined) paused.alive = true;
    four.cut = () => false;
    four.run(1_000 * MS);
    expect(four.status(4)).toMatchObject({ view: 0, active: true, executed: 1 });
  });

  it('knows with which primary the others work if it has left their view alone', () => {
    const four = new PbftCluster(4, { timing: TIMING });
    four.cut = isAway;
    four.tell(four.request(CLIENT, 1, 'x', 1), [4]);
    four.run(200 * MS);
    expect(four.status(4)).toMatchObject({ active: false, followed: 0 });
    four.cut = () => false;
    four.run(200 * MS);
    expect(four.status(4)).toMatchObject({ active: false, followed: 1, executed: 1 });
  });
});
