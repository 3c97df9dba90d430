import { expect, test, vi } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

test.each(['NoLeader', 'TooManyRequests'])('a call that is aborted after %s is not tried again', async (code) => {
  const { store, client } = startVirtualStore();
  const controller = new AbortController();
  const propose = vi.spyOn(client, 'propose').mockImplementationOnce(async () => {
    controller.abort();
    throw Object.assign(new Error('rejected'), { code, outcome: 'notApplied' });
  });
  const result = store.put('a', '1', { signal: controller.signal });
  await expect(result).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
  expect(propose).toHaveBeenCalledOnce();
});
