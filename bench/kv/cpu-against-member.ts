/** Runs one embedded member from the built checkout named in argv. Prints its CPU µs per small put and per read. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { startMember } from '@polder/server';

const KEY_COUNT = 10_000;
const CALLS_PER_BURST = 250;
const WARM_UP_CALLS = 20_000;
const MEASURED_CALLS = 40_000;

const [checkout = '.'] = process.argv.slice(2);
const entry = pathToFileURL(join(checkout, 'packages/server/dist/index.js'));
const server = (await import(entry.href)) as { startMember: typeof startMember };
const dataDirectory = mkdtempSync(join(tmpdir(), 'polder-'));
const value = new Uint8Array(256).fill(0x61);
const member = await server.startMember({ name: 'a', members: [{ name: 'a', id: 1, peerPort: 0 }], dataDirectory });

async function measureCpuUs(call: (key: string) => Promise<unknown>, count: number): Promise<number> {
  const before = process.cpuUsage();
  for (let done = 0; done < count; done += CALLS_PER_BURST) {
    await Promise.all(
      Array.from({ length: CALLS_PER_BURST }, (_, i) => call(`key-${((done + i) * 7_919) % KEY_COUNT}`)),
    );
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}

try {
  const cpuUs: number[] = [];
  for (const call of [(key: string) => member.put(key, value), (key: string) => member.get(key)]) {
    await measureCpuUs(call, WARM_UP_CALLS);
    cpuUs.push(await measureCpuUs(call, MEASURED_CALLS));
  }
  process.stdout.write(`${JSON.stringify({ put: cpuUs[0], read: cpuUs[1] })}\n`);
} finally {
  await member.close();
  rmSync(dataDirectory, { recursive: true });
}
