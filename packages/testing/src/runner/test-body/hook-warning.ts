/**
 * A test runner calls a file's hooks in the real process, where they may reach a real database. Their connections cannot
 * be blocked, because ordinary tests in the same file may need them.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';

const SOCKET_CHANNEL = 'net.client.socket';
/** The simulated tests that are declared, but have not started. */
const pendingTests = new Set<symbol>();

export function warnAboutHooks(finding: string): void {
  console.warn(
    `${finding} Hooks such as beforeEach also run outside the simulator, where they can change a real database. Move their work to the option \`fixture\`, which runs only inside: simulate(body, { fixture }).`,
  );
}

/**
 * Warns once, just before the process opens a real connection. The warning cannot wait for the test, which never starts
 * if its hook fails. Returns a function to call when the test starts.
 */
export function watchRealConnections(): () => void {
  const test = Symbol();
  if (pendingTests.size === 0) subscribe(SOCKET_CHANNEL, onRealConnection);
  pendingTests.add(test);
  return () => {
    pendingTests.delete(test);
    if (pendingTests.size === 0) unsubscribe(SOCKET_CHANNEL, onRealConnection);
  };
}

function onRealConnection(): void {
  if (pendingTests.size === 0) return;
  pendingTests.clear();
  // Some versions of Node skip the next subscriber if one is removed during a publication.
  queueMicrotask(() => unsubscribe(SOCKET_CHANNEL, onRealConnection));
  warnAboutHooks('A test file with simulated hosts is opening a real connection.');
}
