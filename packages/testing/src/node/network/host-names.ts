import { PolderError } from '@polder/core/base/internal';

const HOST_NAME = /^(?=.{1,253}$)[a-z_\d-]+(?:\.[a-z_\d-]+)*$/;
const RESERVED_NAME = /^(?:localhost|member-\d+|[\d.]+)$/;

/**
 * The host names and addresses of all members. Member 2 is `member-2` and `10.0.0.2`, and may also have a custom name.
 */
export class HostNames {
  readonly #hostnames: readonly string[];
  readonly #quietMembers: readonly number[];

  /** `customNames` is ordered by member number. Throws `InvalidHostName`. */
  constructor(customNames: readonly (string | undefined)[], quietMembers: readonly number[] = []) {
    this.#quietMembers = quietMembers;
    this.#hostnames = customNames.map((customName, index) => {
      const name = customName?.toLowerCase() ?? `member-${index + 1}`;
      if (name === `member-${index + 1}` || (HOST_NAME.test(name) && !RESERVED_NAME.test(name))) return name;
      const advice = 'use a name such as "redis" or "api.example.com", without a scheme or port';
      throw new PolderError('InvalidHostName', `${JSON.stringify(customName)} is not a valid host name: ${advice}`);
    });
  }

  getHostname(member: number): string {
    return this.#hostnames[member - 1] ?? `member-${member}`;
  }

  /** Whether stories omit the bytes that are exchanged with this member. */
  isQuiet(member: number): boolean {
    return this.#quietMembers.includes(member);
  }

  /** Returns the members that have this name or address. */
  findMembers(host: string): number[] {
    const name = host.toLowerCase().replace(/\.$/, '');
    return this.#hostnames.flatMap((hostname, index) =>
      [hostname, `member-${index + 1}`, getMemberAddress(index + 1)].includes(name) ? [index + 1] : [],
    );
  }
}

export function getMemberAddress(member: number): string {
  return `10.0.0.${member}`;
}

/** One end of a connection. For a Unix socket, the address is its path and the port is `NO_PORT`. */
export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

export const NO_PORT = -1;

export function isLoopback(address: string): boolean {
  return address === '::1' || /^127\.\d+\.\d+\.\d+$/.test(address);
}

/** Converts an endpoint to the format that `socket.address()` returns. */
export function toAddressInfo({ address, port }: Endpoint): { address: string; family: string; port: number } {
  return { address, family: address.includes(':') ? 'IPv6' : 'IPv4', port };
}
