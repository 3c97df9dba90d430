/** Whether a host name or an IP address, as Node reports it, is this machine's loopback interface. */
export function isLoopback(host: string): boolean {
  return /^(localhost|::1|(::ffff:)?127(\.\d+){3})$/.test(host);
}
