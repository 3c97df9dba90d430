/** Network errors with the same messages and fields as in Node on Linux, because programs branch on them. */
import { nodeError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import type { Endpoint } from './host-names.ts';

const ERRNO = {
  EACCES: -13,
  EADDRINUSE: -98,
  EADDRNOTAVAIL: -99,
  EBADF: -9,
  ECANCELED: -125,
  ECONNREFUSED: -111,
  ECONNRESET: -104,
  EINVAL: -22,
  EMSGSIZE: -90,
  ENETUNREACH: -101,
  ENOENT: -2,
  EPIPE: -32,
  ETIMEDOUT: -110,
};

const LISTEN_MESSAGES: Readonly<Record<string, string>> = {
  EADDRINUSE: 'address already in use',
  EADDRNOTAVAIL: 'address not available',
};

export type SystemCode = keyof typeof ERRNO;

/** Creates the error of a system call, such as `connect ECONNREFUSED 10.0.0.2:80`. */
export function systemError(syscall: string, code: SystemCode, endpoint?: Endpoint): Error {
  const description = syscall === 'listen' ? `: ${LISTEN_MESSAGES[code]}` : '';
  const location = endpoint === undefined ? '' : ` ${endpoint.address}${endpoint.port > 0 ? `:${endpoint.port}` : ''}`;
  const error = Object.assign(new Error(`${syscall} ${code}${description}${location}`), {
    errno: ERRNO[code],
    code,
    syscall,
  });
  return Object.assign(
    error,
    endpoint && { address: endpoint.address },
    endpoint && endpoint.port > 0 && { port: endpoint.port },
  );
}

export function lookupError(hostname: string): Error {
  const fields = { errno: -3008, code: 'ENOTFOUND', syscall: 'getaddrinfo', hostname };
  return Object.assign(new Error(`getaddrinfo ENOTFOUND ${hostname}`), fields);
}

/** Returns the port as a number. Throws `ERR_SOCKET_BAD_PORT`. */
export function validatePort(port: unknown, name = 'Port', min = 0): number {
  const parsed = typeof port === 'string' && port.trim() !== '' ? Number(port) : port;
  if (Number.isInteger(parsed) && Number(parsed) >= min && Number(parsed) < 65_536) return Number(parsed);
  const formattedPort = typeof port === 'string' ? `'${port}'` : String(port);
  const received = port === undefined || port === null ? formattedPort : `type ${typeof port} (${formattedPort})`;
  const message = `${name} should be ${min === 0 ? '>=' : '>'} 0 and < 65536. Received ${received}.`;
  throw nodeError('ERR_SOCKET_BAD_PORT', message, RangeError);
}

/** Throws `NotSimulated` if an unsupported option is set. `reasons` maps each such option to an explanation. */
export function rejectUnsupportedOptions(
  apiName: string,
  options: object,
  reasons: Readonly<Record<string, string>>,
): void {
  for (const [name, reason] of Object.entries(reasons)) {
    const value: unknown = Reflect.get(options, name);
    if (value !== undefined && value !== null && value !== false) {
      throw new NotSimulated(`The option \`${name}\` of ${apiName}`, reason);
    }
  }
}
