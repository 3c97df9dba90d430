/**
 * A leaderless register, written with async/await. Each value is stored on a majority, and all majorities intersect.
 * The algorithm is the multi-writer variant of ABD (Attiya, Bar-Noy and Dolev, 1995).
 *
 *   npx polder hunt --scenario examples/simulation/quorum-register.ts --export hasty
 */
import { crash, directWorkload, disk, linearizable, network, nodes, partition, scenario, swarm } from '@polder/testing';
import { type Body, ErrorCode, type Node, type NodeProgram, RpcError } from '@polder/testing/maelstrom';

export type InjectedBug =
  | 'none'
  /** A read skips the write-back phase, so a later read may return an older value. */
  | 'reads only once'
  /** A node acknowledges a value that it is still writing to its disk. */
  | 'confirms early'
  /** A node compares versions, awaits a disk write, and then overwrites `latest`, which may have changed meanwhile. */
  | 'awaits in between';

interface Version {
  readonly number: number;
  /** Breaks ties between versions with the same number. */
  readonly tag: number;
  readonly value: unknown;
}

const INITIAL_VERSION: Version = { number: 0, tag: 0, value: null };

export function quorumRegister(bug: InjectedBug = 'none'): NodeProgram {
  return (node) => {
    let latest = (node.stored['latest'] as unknown as Version | undefined) ?? INITIAL_VERSION;
    let pendingSave = Promise.resolve();

    node.on('load', () => ({ version: latest }));
    node.on('store', async ({ version }) => {
      if (isNewer(version, latest)) {
        if (bug === 'awaits in between') await node.save('latest', version);
        latest = version;
        if (bug !== 'awaits in between') pendingSave = node.save('latest', version);
      }
      if (bug !== 'confirms early') await pendingSave;
      return {};
    });

    node.on('read', async () => {
      const version = await readNewest(node);
      if (bug !== 'reads only once') await requestFromMajority(node, { type: 'store', version });
      return { value: version.value };
    });
    node.on('write', async ({ value }) => {
      const { number } = await readNewest(node);
      await requestFromMajority(node, {
        type: 'store',
        version: { number: number + 1, tag: node.draw(2 ** 30), value },
      });
      return { value };
    });
  };
}

async function readNewest(node: Node): Promise<Version> {
  const versions = (await requestFromMajority(node, { type: 'load' })).map(
    (response) => response['version'] as Version,
  );
  return versions.reduce((a, b) => (isNewer(a, b) ? a : b));
}

/** Sends a request to all nodes, including this one, and resolves as soon as a majority has responded. */
function requestFromMajority(node: Node, request: Body): Promise<readonly Body[]> {
  const responses: Body[] = [];
  return new Promise((resolve, reject) => {
    const requests = node.ids.map(async (id) => {
      responses.push(await node.rpc(id, request, 200));
      if (responses.length > node.ids.length / 2) resolve(responses);
    });
    void Promise.allSettled(requests).then(() => reject(new RpcError(ErrorCode.timeout, 'no majority answered')));
  });
}

function isNewer(a: Version, b: Version): boolean {
  return a.number === b.number ? a.tag > b.tag : a.number > b.number;
}

export function quorumScenario(bug?: InjectedBug) {
  const replicas = nodes({ name: 'quorum-register', members: 3, program: quorumRegister(bug) });
  return scenario({ replicas })
    .workload(
      directWorkload('register', 'register', ({ draw, fresh }) => {
        return draw(2) === 0 ? { f: 'read', key: 'x', value: null } : { f: 'write', key: 'x', value: fresh() };
      }),
    )
    .faults(swarm(partition(), network.any(), crash(), disk.slow()))
    .check(linearizable());
}

/** The buggy variant whose reads skip the write-back phase. */
export const hasty = quorumScenario('reads only once');
export default quorumScenario();
