import { expect, test, vi } from 'vitest';
import { LocalNetwork, startMember } from '../index.ts';
import { MemoryDisk, MemoryVolume } from '../storage/memory-disk.ts';

const MIB = 1024 * 1024;

test('a member whose disk hangs keeps a bounded backlog, and then catches up', async () => {
  const options = {
    members: [
      { name: 'a', id: 1 },
      { name: 'b', id: 2 },
    ],
    network: new LocalNetwork(),
  };
  const volumes = { consensus: new MemoryVolume(), registers: new MemoryVolume() };
  await using writer = await startMember({ name: 'a', ...options });
  await using victim = await startMember({ name: 'b', ...options }, { volumes });
  await expect.poll(() => [writer, victim].map(({ registers }) => registers.whyNotReady())).toEqual([null, null]);
  const diskResumes = Promise.withResolvers<void>();
  let writtenBytes = 0;
  const submit = Reflect.get(MemoryDisk.prototype, 'submit');
  using _spy = vi.spyOn(MemoryDisk.prototype, 'submit').mockImplementation(function (
    this: MemoryDisk,
    token,
    operation,
  ) {
    if (this.identity !== volumes.registers.identity) return submit.call(this, token, operation);
    if (operation.type === 'append') writtenBytes += operation.bytes.length;
    void diskResumes.promise.then(() => submit.call(this, token, operation));
  });

  const large = new Uint8Array(MIB / 4);
  for (let count = 0; count < 400; count++) await writer.registers.write('key', large, { level: 'eventual' });
  await writer.registers.write('key', 'last', { level: 'eventual' });
  diskResumes.resolve();
  await expect.poll(async () => (await victim.registers.read('key')).value?.length).toBe(4);
  expect(writtenBytes).toBeLessThan(50 * MIB);
});
