/** Measures the memory of a page and its workers. */
import type { CDPSession, Page } from 'playwright-core';

interface HeapUsage {
  readonly usedSize: number;
  readonly embedderHeapUsedSize: number;
  readonly backingStorageSize: number;
}

/** Returns the bytes that remain after garbage collection. */
export async function measureHeapBytes(page: Page): Promise<number> {
  const session = await page.context().newCDPSession(page);
  const workers: string[] = [];
  session.on('Target.attachedToTarget', ({ sessionId, targetInfo }) => {
    if (targetInfo.type === 'worker') workers.push(sessionId);
  });
  // Chromium reports all existing workers before it responds to this command.
  await session.send('Target.setAutoAttach', { autoAttach: true, waitForDebuggerOnStart: false, flatten: false });
  await session.send('HeapProfiler.collectGarbage');
  let bytes = totalBytes(await session.send('Runtime.getHeapUsage'));
  for (const worker of workers) {
    await sendToWorker(session, worker, 'HeapProfiler.collectGarbage');
    bytes += totalBytes((await sendToWorker(session, worker, 'Runtime.getHeapUsage')) as HeapUsage);
  }
  if (workers.length === 0) throw new Error('The page has no engine worker.');
  await session.detach();
  return bytes;
}

function totalBytes({ usedSize, embedderHeapUsedSize, backingStorageSize }: HeapUsage): number {
  return usedSize + embedderHeapUsedSize + backingStorageSize;
}

/** Sends a CDP command to a worker through the page's session, because Playwright has no sessions for workers. */
function sendToWorker(session: CDPSession, sessionId: string, method: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    session.once('Target.receivedMessageFromTarget', ({ message }) => {
      const { result, error } = JSON.parse(message) as { result?: unknown; error?: { message: string } };
      if (error === undefined) resolve(result);
      else reject(new Error(`${method}: ${error.message}`));
    });
    session.send('Target.sendMessageToTarget', { sessionId, message: JSON.stringify({ id: 1, method }) }).catch(reject);
  });
}
