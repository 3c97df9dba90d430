/** Collects what a request reveals about its sender, for gRPC and for plain HTTP. */
import { timingSafeEqual } from 'node:crypto';
import type { Socket } from 'node:net';
import { certificateProof, PROOF_HEADER } from '@polder/client/grpc/certificate-proof';
import type { Certificates } from '../../transport/tls/certificates.ts';
import { isEncrypted } from '../../transport/tls/node-tls.ts';
import type { Requester } from '../auth/access.ts';
import type { ServerConnection } from '../grpc/http2/connection.ts';
import type { ServerStream } from '../grpc/http2/stream.ts';
import { type HttpRequest, pathOf } from './exchange.ts';
import { methodAt } from './gateway/paths.ts';

/** Caches common names by connection, because reading a certificate takes as long as serving many requests. */
const certificateNames = new WeakMap<ServerConnection, string | null>();

/** Whether the name in a client's certificate is a user name. */
type CertificateUsers = Pick<Certificates, 'nameUsers'> | null | undefined;

export function grpcRequester({ connection, headers }: ServerStream, users: CertificateUsers): Requester {
  return {
    headers,
    path: String(headers[':path']),
    address: connection.socket.remoteAddress ?? '',
    certificateName: users?.nameUsers === true ? certificateNameOf(connection) : null,
  };
}

/**
 * Ignores certificates, as etcd does here, because a proxy presents the same certificate for all of its clients. The
 * exception is a client that proves that it is the TLS endpoint itself.
 */
export function httpRequester(request: HttpRequest, users: CertificateUsers): Requester {
  const { headers, socket } = request;
  const path = pathOf(request);
  return {
    headers,
    path: methodAt(path) ?? path,
    address: socket.remoteAddress ?? '',
    certificateName: users?.nameUsers === true && isProven(headers[PROOF_HEADER], socket) ? nameShownBy(socket) : null,
  };
}

function isProven(proof: unknown, socket: Socket): boolean {
  if (typeof proof !== 'string' || !isEncrypted(socket)) return false;
  const [given, wanted] = [Buffer.from(proof, 'base64'), certificateProof(socket)];
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}

function certificateNameOf(connection: ServerConnection): string | null {
  const known = certificateNames.get(connection);
  if (known !== undefined) return known;
  const name = nameShownBy(connection.socket);
  certificateNames.set(connection, name);
  return name;
}

function nameShownBy(socket: Socket): string | null {
  const name = isEncrypted(socket) ? (socket.getPeerCertificate().subject as { CN?: unknown } | undefined)?.CN : null;
  // A certificate with several names would stand for several users.
  return typeof name === 'string' && name !== '' ? name : null;
}
