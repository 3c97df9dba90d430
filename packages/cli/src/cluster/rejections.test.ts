import { existsSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { collectStatus, formatStatusJson, formatStatusTable } from '../commands/status.ts';
import { sendMembershipRequest } from '../member/membership-call.ts';
import { saveSnapshot } from '../snapshot/save.ts';
import type { Terminal } from '../terminal.ts';
import { type LocatedCluster, locateCluster } from './locate.ts';

const STATUS = { name: 'm1', id: 1, role: 'follower', leader: null, peersReachable: [], members: [] };
const SILENT_TERMINAL: Terminal = {
  data: () => undefined,
  bytes: () => undefined,
  progress: () => undefined,
  style: (_, text) => text,
};

let member: Server;
let cannedResponse: { status: number; body: unknown };
let statusResponse: typeof cannedResponse;
let requestedPaths: string[];
let directory: string;
let cluster: LocatedCluster;

beforeEach(async () => {
  requestedPaths = [];
  statusResponse = { status: 200, body: STATUS };
  directory = temporaryDirectory();
  member = createServer((request, response) => {
    request.resume();
    const { status, body } = request.url === '/polder/status' ? statusResponse : cannedResponse;
    requestedPaths.push(request.url ?? '');
    response.writeHead(status, { connection: 'close' }).end(JSON.stringify(body));
  });
  await new Promise<void>((resolve) => member.listen(0, '127.0.0.1', resolve));
  cluster = locateCluster({ endpoints: `127.0.0.1:${(member.address() as AddressInfo).port}` }, {});
});

afterEach(async () => {
  await new Promise((resolve) => member.close(resolve));
});

test('requests a backup from the named member, even if only endpoints are known', async () => {
  cannedResponse = {
    status: 401,
    body: { error: { code: 'Unauthenticated', message: 'etcdserver: user name is empty' } },
  };
  const file = join(directory, 'backup');
  await expect(saveSnapshot(cluster, file, { member: 'm1' }, SILENT_TERMINAL)).rejects.toThrow(
    /sends backups only to users with the role root. Check --user NAME and --password-file FILE\.$/,
  );
  expect([requestedPaths.at(-1), existsSync(file)]).toEqual(['/polder/snapshot?allow-stale', false]);
  await expect(saveSnapshot(cluster, file, { member: 'm2' }, SILENT_TERMINAL)).rejects.toThrow(
    'There is no member "m2". The members are m1.',
  );
});

test('rejects a membership change if there is no leader, and explains that a majority is needed', async () => {
  cannedResponse = { status: 409, body: { error: { code: 'NoLeader', message: 'Ask another member.' } } };
  await expect(sendMembershipRequest(cluster, { type: 'transfer', to: 0 }, 1_000)).rejects.toMatchObject({
    code: 'NoLeader',
    message: expect.stringMatching(
      /^No leader, so nothing was changed\. More than half of the members must be running/,
    ),
  });
});

test('the status shows the reason of a member that refuses it', async () => {
  statusResponse = { status: 503, body: { error: { code: 'Starting', message: 'only for this machine' } } };
  const { rows } = await collectStatus(cluster);
  expect(formatStatusTable(rows)).toMatch(/ refusing .*\n.* refuses: only for this machine$/);
  expect(JSON.parse(formatStatusJson(rows)).members).toMatchObject([
    { state: 'failed', condition: 'refusing', whyRefused: 'only for this machine' },
  ]);
});
