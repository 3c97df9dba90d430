import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import type { Server, TLSSocket } from 'node:tls';
import { explainTlsFailure } from '@polder/client/internal/grpc/reasons';
import type { Certificates, Credentials, TlsLogger } from './certificates.ts';
import { loadNodeTls } from './node-tls.ts';

const MIN_WARNING_INTERVAL_MS = 1_000;

export interface TlsServerOptions {
  readonly certificates: Certificates;
  /** ALPN protocols in order of preference. */
  readonly protocols?: readonly string[];
  /** Time limit for a whole handshake, however slowly its bytes arrive. */
  readonly handshakeTimeoutMs: number;
}

/**
 * Creates a server that calls `onConnection` after each TLS handshake. Each handshake uses the certificates that are
 * current when it begins. If there is a trusted CA, connections without a certificate from it are rejected.
 */
export function createTlsServer(options: TlsServerOptions, onConnection: (socket: TLSSocket) => void): Server {
  const { certificates, protocols = [], handshakeTimeoutMs } = options;
  let activeCredentials = certificates.current();
  const server = loadNodeTls().createServer({
    ...secureContextOptions(activeCredentials, certificates),
    requestCert: activeCredentials.ca !== undefined,
    rejectUnauthorized: true,
    ALPNProtocols: [...protocols],
  });
  trustIntermediateCas(server);
  // This must run before the server's own listener, which starts the handshake.
  server.prependListener('connection', () => {
    const latestCredentials = certificates.current();
    if (latestCredentials === activeCredentials) return;
    server.setSecureContext(secureContextOptions(latestCredentials, certificates));
    trustIntermediateCas(server);
    activeCredentials = latestCredentials;
  });
  const findRejectionCode = (socket: TLSSocket): string | null =>
    activeCredentials.ca === undefined ? null : certificates.findRejectionCode(socket.getPeerCertificate().raw);
  superviseHandshakes(server, { logger: certificates.logger, handshakeTimeoutMs, findRejectionCode, onConnection });
  return server;
}

/**
 * Lets a chain end at any certificate in the CA file, as in etcd. Node's `tls.Server` drops the option
 * `allowPartialTrustChain`, so this sets it on the server's context. A simulated server has no context.
 */
function trustIntermediateCas(server: Server): void {
  const { _sharedCreds } = server as { _sharedCreds?: { context: { setAllowPartialTrustChain?(): void } } };
  _sharedCreds?.context.setAllowPartialTrustChain?.();
}

interface HandshakeOptions extends Pick<TlsServerOptions, 'handshakeTimeoutMs'> {
  readonly logger: TlsLogger;
  /** Returns the code with which to reject a connection after its handshake, or null. Default: none is rejected. */
  readonly findRejectionCode?: (socket: TLSSocket) => string | null;
  /** Default: the explanations for a port with certificates. */
  readonly explainFailure?: (error: unknown) => string | null;
  readonly onConnection: (socket: TLSSocket) => void;
}

/** Limits the time of each handshake, and logs why one has failed. */
export function superviseHandshakes(server: Server, options: HandshakeOptions): void {
  const { logger, handshakeTimeoutMs, findRejectionCode, onConnection, explainFailure = explainTlsFailure } = options;
  /** Handshake timers, keyed by address, because Node does not link a TLS socket to its underlying TCP socket. */
  const handshakeTimers = new Map<string, NodeJS.Timeout>();
  const cancelHandshakeTimer = (address: string): void => {
    clearTimeout(handshakeTimers.get(address));
    handshakeTimers.delete(address);
  };
  server.prependListener('connection', (socket) => {
    const address = connectionKey(socket);
    // Use a separate timer, because Node's own handshake timeout restarts with every byte.
    const timer = setTimeout(() => socket.destroy(), handshakeTimeoutMs);
    handshakeTimers.set(address, timer);
    socket.once('close', () => {
      if (handshakeTimers.get(address) === timer) cancelHandshakeTimer(address);
    });
  });
  let lastWarningMs = Number.NEGATIVE_INFINITY;
  const logRejection = (error: { code?: string; message: string }, remote: string | undefined): void => {
    const reason = explainFailure(error);
    const nowMs = performance.now();
    // A failure without a TLS reason, such as a TCP health check, gets no warning. Others get at most one a second.
    if (reason === null || nowMs - lastWarningMs < MIN_WARNING_INTERVAL_MS) {
      return logger.debug({ error: error.message }, 'a connection ended in its handshake');
    }
    lastWarningMs = nowMs;
    logger.warn({ remote }, `a connection was rejected: ${reason}`);
  };
  server.on('secureConnection', (socket) => {
    cancelHandshakeTimer(connectionKey(socket));
    socket.on('error', () => socket.destroy());
    const rejectionCode = findRejectionCode?.(socket) ?? null;
    if (rejectionCode === null) return onConnection(socket);
    logRejection({ code: rejectionCode, message: rejectionCode }, socket.remoteAddress);
    socket.destroy();
  });
  server.on('tlsClientError', (error, { authorizationError, remoteAddress }) => {
    logRejection(
      authorizationError ? { code: String(authorizationError), message: error.message } : error,
      remoteAddress,
    );
  });
}

function secureContextOptions(credentials: Credentials, { ciphers }: Certificates) {
  // Disable renegotiation. HTTP/2 forbids it, other clients do not need it, and it allows denial of service because
  // it costs the server more CPU than the client.
  const secureOptions = constants.SSL_OP_NO_RENEGOTIATION;
  return { ...credentials, ...ciphers, minVersion: 'TLSv1.2' as const, secureOptions };
}

/** Returns a key made of a connection's addresses. The key is the same for the TCP socket and its TLS socket. */
export function connectionKey({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}
