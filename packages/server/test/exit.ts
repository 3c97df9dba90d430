/** A process that embeds members and closes them. It reports what is still open, and must then exit by itself. */
import { readdirSync, readlinkSync } from 'node:fs';
import { startMember } from '../src/index.ts';

const [dataDirectory = ''] = process.argv.slice(2);
const filesBefore = listOpenFiles();

const members = [1, 2, 3].map((id) => ({ name: `m${id}`, id, peerPort: 0, clientPort: 0 }));
// The peers are not running, so the member keeps trying to connect.
const memberWithoutQuorum = await startMember({ name: 'm1', members, dataDirectory });
const pendingPut = memberWithoutQuorum.put('key', 'value', { timeoutMs: 60_000, signal: new AbortController().signal });
const outcome = pendingPut.catch((error: { readonly outcome?: string }) => error.outcome);
await memberWithoutQuorum.close();

const singleMember = await startMember({ members: [{ name: 'alone', id: 1, clientPort: 0 }], name: 'alone' });
await (await singleMember.session()).put('key', 'value');
await singleMember.close();

// Closed handles disappear only in the next iteration of the event loop.
await new Promise((resolve) => setImmediate(resolve));
const activeResources = process.getActiveResourcesInfo().filter((each) => !each.startsWith('Pipe'));
console.log(
  JSON.stringify({
    outcome: await outcome,
    held: activeResources,
    files: listOpenFiles().filter((file) => !filesBefore.includes(file)),
  }),
);

/** Lists the open file descriptors and their paths (Linux only). */
function listOpenFiles(): string[] {
  if (process.platform !== 'linux') return [];
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      return `${fd}: ${readlinkSync(`/proc/self/fd/${fd}`)}`;
    } catch {
      return []; // The descriptor that `readdirSync` used, now closed.
    }
  });
}
