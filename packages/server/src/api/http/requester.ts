/** Extracts the data needed to authenticate a gRPC or plain HTTP request. */
import { timingSafeEqual } from 'node:crypto';
import type { Socket } from 'node:net';
import { certificateProof, PROOF_HEADER } from '@polder/client/internal/grpc/certificate-proof';
import { isLoopback } from '../../base/loopback.ts';
import type { Certificates } from '../../transport/tls/certificates.ts';
import { isEncrypted } from '../../transport/tls/node-tls.ts';
import type { Requester } from '../auth/access.ts';
import type { ServerConnection } from '../grpc/http2/connection.ts';
import type { ServerStream } from '../grpc/http2/stream.ts';
import { type HttpRequest, requestPath } from './exchange.ts';
import { findMethod } from './gateway/paths.ts';

/**
 * Caches the certificate's common name (CN) per connection, because reading a certificate takes as long as serving many
 * requests.
 */
const commonNameCache = new WeakMap<ServerConnection, string | null>();

/** The setting that decides whether a client certificate's common name is a user name. */
type CertificateAuthSetting = Pick<Certificates, 'usesCommonNameAsUser'> | null | undefined;

export function grpcRequester(
  { connection, headers }: ServerStream,
  certificateAuth: CertificateAuthSetting,
): Requester {
  return {
    headers,
    path: String(headers[':path']),
    address: connection.socket.remoteAddress ?? '',
    isLocal: isLocal(connection.socket),
    certificateName: certificateAuth?.usesCommonNameAsUser === true ? cachedCommonName(connection) : null,
  };
}

/**
 * Builds the `Requester` for a plain HTTP request. As in etcd, client certificates are normally ignored, because a
 * proxy presents one certificate for all its clients. A certificate is used only if the request's `PROOF_HEADER` proves
 * that the client itself made the TLS connection.
 */
export function httpRequester(request: HttpRequest, certificateAuth: CertificateAuthSetting): Requester {
  const { headers, socket } = request;
  const path = requestPath(request);
  return {
    headers,
    path: findMethod(path) ?? path,
    address: socket.remoteAddress ?? '',
    isLocal: isLocal(socket),
    certificateName:
      certificateAuth?.usesCommonNameAsUser === true && isValidProof(headers[PROOF_HEADER], socket)
        ? readCommonName(socket)
        : null,
  };
}

/**
 * A local connection usually comes from the address that it has dialled. Linux dials a secondary address from the
 * primary one, which is refused: address translation can give the traffic of other machines that source too.
 */
function isLocal({ remoteAddress, localAddress }: Socket): boolean {
  return remoteAddress !== undefined && (remoteAddress === localAddress || isLoopback(remoteAddress));
}

function isValidProof(proof: unknown, socket: Socket): boolean {
  if (typeof proof !== 'string' || !isEncrypted(socket)) return false;
  const [received, expected] = [Buffer.from(proof, 'base64'), certificateProof(socket)];
  return received.length === expected.length && timingSafeEqual(received, expected);
}

function cachedCommonName(connection: ServerConnection): string | null {
  const cached = commonNameCache.get(connection);
  if (cached !== undefined) return cached;
  const name = readCommonName(connection.socket);
  commonNameCache.set(connection, name);
  return name;
}

function readCommonName(socket: Socket): string | null {
  const name = isEncrypted(socket) ? (socket.getPeerCertificate().subject as { CN?: unknown } | undefined)?.CN : null;
  // Ignore a certificate with several common names, because its user would be ambiguous.
  return typeof name === 'string' && name !== '' ? name : null;
}
