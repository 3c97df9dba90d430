/**
 * Notifies systemd of this process's state, as sd_notify(3) does. A unit with `Type=notify`, such as etcd's, waits for
 * READY=1 and kills a process that never sends it. Notifications use a Unix datagram socket, which Node lacks, so this
 * module calls libc. Running `systemd-notify` would not work, because systemd listens only to the unit's main process.
 */
import { getSystemErrorName } from 'node:util';
import { messageOf } from '../exit-code.ts';

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
/** MSG_DONTWAIT and MSG_NOSIGNAL. */
const SEND_FLAGS = 0x40 | 0x4000;
const EXTEND_EVERY_MS = 10_000;
/**
 * Each extension of the unit's start timeout is generous, because replaying a large log may block the event loop and
 * delay the next extension.
 */
const EXTEND_BY_US = 60_000_000;

export class Systemd {
  readonly #address: string;
  readonly #warn: (message: string) => void;

  /** `address` is the value of NOTIFY_SOCKET. Without one, all methods do nothing. */
  constructor(address = '', warn = (message: string): void => void process.stderr.write(`${message}\n`)) {
    this.#address = address;
    this.#warn = warn;
  }

  /** Sends READY=1 once `startup` has resolved, and extends the unit's start timeout until then. */
  async notifyWhenReady<T>(startup: Promise<T>): Promise<T> {
    const timer = setInterval(() => void this.#notify(`EXTEND_TIMEOUT_USEC=${EXTEND_BY_US}`), EXTEND_EVERY_MS);
    try {
      const result = await startup;
      await this.#notify('READY=1');
      return result;
    } finally {
      clearInterval(timer);
    }
  }

  notifyStopping(): Promise<void> {
    return this.#notify('STOPPING=1');
  }

  async #notify(state: string): Promise<void> {
    if (this.#address === '') return;
    try {
      await send(this.#address, state);
    } catch (error) {
      const problem = `Cannot send ${state} to systemd through NOTIFY_SOCKET (${this.#address}): ${messageOf(error)}.`;
      const advice =
        'A unit with Type=notify kills a member that does not report readiness. Set Type=exec in the unit.';
      this.#warn(`warning: ${problem} ${advice}`);
    }
  }
}

async function send(address: string, state: string): Promise<void> {
  const { errno, load } = await import('koffi');
  const library = load(null);
  const open = library.func('int socket(int, int, int)') as (...args: number[]) => number;
  const close = library.func('int close(int)') as (socket: number) => number;
  const sendTo = library.func('long sendto(int, const void *, size_t, int, const void *, uint32_t)');
  const message = Buffer.from(state);
  const family = new Uint8Array(Uint16Array.of(AF_UNIX).buffer);
  // An address that begins with @ is a name in Linux's abstract socket namespace.
  const socketAddress = Buffer.concat([family, Buffer.from(address.replace(/^@/, '\0'))]);
  const socket = open(AF_UNIX, SOCK_DGRAM, 0);
  if (socket < 0) throw new Error(getSystemErrorName(-errno()));
  const sentBytes = Number(sendTo(socket, message, message.length, SEND_FLAGS, socketAddress, socketAddress.length));
  const code = errno();
  close(socket);
  if (sentBytes < 0) throw new Error(getSystemErrorName(-code));
}
