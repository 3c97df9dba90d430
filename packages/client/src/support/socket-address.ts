export interface SocketAddress {
  readonly host: string;
  readonly port: number;
}

/** Returns the host without IPv6 brackets, and the port, which `URL` omits if it is the scheme's default. */
export function toSocketAddress({ hostname, port, protocol }: URL): SocketAddress {
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || (protocol === 'https:' ? 443 : 80)) };
}
