/** A TCP proxy on loopback that can drop data and connections. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

interface Link {
  readonly client: Socket;
  readonly server: Socket;
  /** The first bytes that the client sent. */
  firstBytes: string;
  isBlackholed: boolean;
}

const MAX_CONTROL_FRAME_BYTES = 30;

export class FaultyProxy {
  /** The port to which new connections are forwarded. */
  targetPort: number;
  /** Decides from a connection's first bytes whether to close it. */
  shouldReject: (firstBytes: string) => boolean = () => false;
  #dropResponseTrigger: string | null = null;
  bytesToClients = 0;
  readonly #server: Server;
  readonly #links = new Set<Link>();

  private constructor(server: Server, targetPort: number) {
    this.#server = server;
    this.targetPort = targetPort;
    server.on('connection', (client: Socket) => this.#accept(client));
  }

  static async start(targetPort: number): Promise<FaultyProxy> {
    // Allow half-open connections. Otherwise the proxy would close a connection whose client is still reading.
    const server = createServer({ allowHalfOpen: true });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return new FaultyProxy(server, targetPort);
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get connectionCount(): number {
    return this.#links.size;
  }

  /** Closes all connections. With `onlyRejected`, closes only those that match `shouldReject`. */
  disconnect(onlyRejected = false): void {
    for (const { client, server, firstBytes } of this.#links) {
      if (onlyRejected && !this.shouldReject(firstBytes)) continue;
      client.destroy();
      server.destroy();
    }
  }

  /** Forwards the next request that contains `text`, but closes its connection instead of delivering the response. */
  dropResponseTo(text: string): void {
    this.#dropResponseTrigger = text;
  }

  /** Makes all current connections silently drop data in both directions. New connections are unaffected. */
  blackhole(): void {
    for (const link of this.#links) link.isBlackholed = true;
  }

  async close(): Promise<void> {
    const closed = once(this.#server, 'close');
    this.#server.close();
    this.disconnect();
    await closed;
  }

  #accept(client: Socket): void {
    const server = connect(this.targetPort, '127.0.0.1');
    const link: Link = { client, server, firstBytes: '', isBlackholed: false };
    this.#links.add(link);
    let isDroppingResponse = false;
    client.on('data', (bytes: Buffer) => {
      link.firstBytes ||= bytes.toString('latin1');
      if (this.shouldReject(link.firstBytes)) return void client.destroy();
      if (this.#dropResponseTrigger !== null && bytes.includes(this.#dropResponseTrigger)) {
        isDroppingResponse = true;
        this.#dropResponseTrigger = null;
      }
      if (!link.isBlackholed && !server.write(bytes)) pauseUntilDrained(client, server);
    });
    server.on('data', (bytes: Buffer) => {
      // Use the length to distinguish the response from HTTP/2 SETTINGS and PING acknowledgements.
      if (isDroppingResponse && bytes.length > MAX_CONTROL_FRAME_BYTES) return void client.destroy();
      if (link.isBlackholed || isDroppingResponse) return;
      this.bytesToClients += bytes.length;
      if (!client.write(bytes)) pauseUntilDrained(server, client);
    });
    for (const [socket, peer] of [
      [client, server],
      [server, client],
    ] as const) {
      socket.on('error', () => undefined);
      socket.on('end', () => link.isBlackholed || peer.end());
      socket.on('close', () => {
        if (!link.isBlackholed) peer.destroy();
        if (client.destroyed && server.destroyed) this.#links.delete(link);
      });
    }
  }
}

function pauseUntilDrained(source: Socket, target: Socket): void {
  source.pause();
  target.once('drain', () => source.resume());
}
