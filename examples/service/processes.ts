/** Starts the box office's processes on this machine. */
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';

/** Each run has its own, because it stops and starts all members together. */
const PEER_SECRET = crypto.randomUUID();

export interface Layout {
  readonly directory: string;
  readonly paymentsPort: number;
  readonly ports: readonly number[];
  readonly peerPorts: readonly number[];
  readonly reservationMs: number;
}

function start(file: string, env: Readonly<Record<string, string>>): ChildProcess {
  const options = { env: { ...process.env, HOST: '127.0.0.1', ...env }, stdio: 'inherit' } as const;
  return spawn(process.execPath, [join(import.meta.dirname, file)], options);
}

export function startPayments({ paymentsPort }: Layout): ChildProcess {
  return start('payments.ts', { PORT: String(paymentsPort) });
}

export function startInstance(layout: Layout, index: number): ChildProcess {
  const { directory, paymentsPort, ports, peerPorts, reservationMs } = layout;
  return start('service.ts', {
    MEMBER: String(index + 1),
    PORT: String(ports[index]),
    DATA: join(directory, `m${index + 1}`),
    PEERS: peerPorts.map((port) => `127.0.0.1:${port}`).join(),
    PEER_SECRET,
    RESERVATION_MS: String(reservationMs),
    PAYMENTS: `http://127.0.0.1:${paymentsPort}`,
  });
}
