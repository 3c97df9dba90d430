import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { load } from 'koffi';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { serve } from './serve.ts';
import { resolveServeConfig } from './serve-config.ts';
import { Systemd } from './systemd.ts';

const MSG_DONTWAIT = 0x40;

/** Stands in for systemd. */
class FakeSystemd {
  readonly #libc = load(null);
  readonly #socket: number;

  constructor(address: string) {
    this.#socket = this.#libc.func('int socket(int, int, int)')(1, 2, 0) as number;
    const socketAddress = Buffer.concat([Buffer.from(new Uint8Array(Uint16Array.of(1).buffer)), Buffer.from(address)]);
    const bindResult = this.#libc.func('int bind(int, const void *, uint32_t)')(
      this.#socket,
      socketAddress,
      socketAddress.length,
    );
    if (bindResult !== 0) throw new Error(`cannot listen on ${address}`);
  }

  /** Returns the notifications received since the last call. */
  takeNotifications(): string[] {
    const receive = this.#libc.func('long recv(int, void *, size_t, int)');
    const messages: string[] = [];
    for (const buffer = Buffer.alloc(4_096); ;) {
      const length = Number(receive(this.#socket, buffer, buffer.length, MSG_DONTWAIT));
      if (length < 0) return messages;
      messages.push(buffer.toString('utf8', 0, length));
    }
  }

  close(): void {
    this.#libc.func('int close(int)')(this.#socket);
  }
}

describe.runIf(process.platform === 'linux')('systemd', () => {
  let directory = '';
  let fakeSystemd: FakeSystemd;
  const address = () => join(directory, 'notify');

  beforeEach(() => {
    directory = temporaryDirectory();
    fakeSystemd = new FakeSystemd(address());
  });
  afterEach(() => {
    vi.useRealTimers();
    vi.unstubAllEnvs();
    fakeSystemd.close();
  });

  test('systemd is notified when a member is ready and when it stops', async () => {
    vi.stubEnv('NOTIFY_SOCKET', address());
    const flags = { name: 'm1', data: join(directory, 'data'), members: 'm1=1@127.0.0.1:1/127.0.0.1:2' };
    await expect(serve(resolveServeConfig({ ...flags, data: '/dev/null' }, {}), false)).rejects.toThrow('not start');
    expect(fakeSystemd.takeNotifications()).toEqual([]);
    const config = { ...resolveServeConfig(flags, {}), members: [{ name: 'm1', id: 1 }], logLevel: 'silent' };
    let startupNotifications: string[] = [];
    const onStarted = (): void => {
      startupNotifications = fakeSystemd.takeNotifications();
      process.emit('SIGTERM');
    };
    await serve(config, false, { onStarted });
    expect(startupNotifications).toEqual(['READY=1']);
    expect(fakeSystemd.takeNotifications()).toEqual(['STOPPING=1']);
  });

  test('systemd is asked to extend the timeout while a member starts slowly', async () => {
    vi.useFakeTimers();
    let finishStartup = (): void => undefined;
    const readyPromise = new Systemd(address()).notifyWhenReady(
      new Promise<void>((resolve) => (finishStartup = resolve)),
    );
    await vi.advanceTimersByTimeAsync(25_000);
    const received: string[] = [];
    await vi.waitFor(() => {
      received.push(...fakeSystemd.takeNotifications());
      expect(received).toEqual(['EXTEND_TIMEOUT_USEC=60000000', 'EXTEND_TIMEOUT_USEC=60000000']);
    });
    finishStartup();
    await readyPromise;
    expect(fakeSystemd.takeNotifications()).toEqual(['READY=1']);
  });

  test('systemd can be notified at an abstract socket address', async () => {
    const abstractListener = new FakeSystemd(`\0polder-${process.pid}`);
    await new Systemd(`@polder-${process.pid}`).notifyStopping();
    expect(abstractListener.takeNotifications()).toEqual(['STOPPING=1']);
    abstractListener.close();
  });

  test('a failed notification causes a warning', async () => {
    const warnings: string[] = [];
    const systemd = new Systemd(`${address()}-nobody`, (message) => warnings.push(message));
    expect(await systemd.notifyWhenReady(Promise.resolve(1))).toBe(1);
    expect(warnings).toEqual([expect.stringMatching(/READY=1 .*notify-nobody\): ENOENT\. .*Type=exec/)]);
  });
});
