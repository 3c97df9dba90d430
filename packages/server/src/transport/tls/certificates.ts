/** Loads the certificates of one port. They can be replaced while the port is open. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import type { ClientCredentials } from '@polder/client/internal/grpc/client';
import { PolderError } from '@polder/core/internal';
import { toOpenSslCiphers } from './cipher-suites.ts';
import { loadNodeTls } from './node-tls.ts';
import { invalidCertificateError, Revocations } from './revocations.ts';

/** Paths of PEM files. They are read for each new connection, so replaced files take effect without a restart. */
export interface TlsFiles {
  /** This side's certificate, followed by the intermediate ones up to its CA. */
  readonly certFile: string;
  /** Private key of the certificate, not encrypted. */
  readonly keyFile: string;
  /**
   * CA certificates for verifying the other side, which must then present a certificate issued by one of these CAs.
   * Default: certificates are not required.
   */
  readonly trustedCaFile?: string;
  /**
   * Certificate revocation lists (CRLs) of the trusted CAs, in PEM or DER. New connections with a revoked certificate
   * are rejected. Requires `trustedCaFile`, which must then also contain intermediate CAs. Default: none.
   */
  readonly crlFile?: string;
  /**
   * Reject certificates that are not valid for this host name or IP address. Requires `trustedCaFile`. Default: accept
   * all.
   */
  readonly allowedHostname?: string;
  /**
   * Allowed TLS 1.2 cipher suites, such as `TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256`. TLS 1.3 suites are always allowed.
   * Default: those of Node.
   */
  readonly cipherSuites?: readonly string[];
}

/** TLS files for the links between members. */
export interface PeerTlsFiles extends TlsFiles {
  readonly trustedCaFile: string;
  /** Reject members whose certificate has a different common name. Default: accept all. */
  readonly allowedCn?: string;
}

/** TLS files of the client port. */
export interface ClientTlsFiles extends TlsFiles {
  /**
   * The same as etcd's `--client-cert-auth`: if authentication is on, a gRPC client that has not logged in is
   * identified by the common name of its certificate. Requires `trustedCaFile`. Default: false.
   */
  readonly clientCertAuth?: boolean;
}

/** The contents of the PEM files. */
export interface Credentials extends ClientCredentials {
  readonly cert: string;
  readonly key: string;
}

export interface TlsLogger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
}

export class Certificates {
  readonly logger: TlsLogger;
  /** Whether a client certificate's common name is used as the user name. */
  readonly usesCommonNameAsUser: boolean;
  /** Whether the other side must show a certificate from the trusted CA. */
  readonly requiresCertificates: boolean;
  /** The `ciphers` option for Node's TLS functions. */
  readonly ciphers: { readonly ciphers?: string };
  readonly #files: TlsFiles & Pick<PeerTlsFiles, 'allowedCn'>;
  #current: Credentials;
  /** The last logged problem with the files, so that each problem is logged only once. */
  #loggedProblem = '';
  readonly #revocations: Revocations | null;

  /** Loads and validates the files. Throws `InvalidCertificate`, which names the file and says what to do. */
  constructor(files: ClientTlsFiles | PeerTlsFiles, logger: TlsLogger) {
    this.#files = files;
    this.ciphers = files.cipherSuites === undefined ? {} : { ciphers: toOpenSslCiphers(files.cipherSuites) };
    this.requiresCertificates = files.trustedCaFile !== undefined;
    this.usesCommonNameAsUser = 'clientCertAuth' in files && files.clientCertAuth === true;
    if (this.usesCommonNameAsUser && files.trustedCaFile === undefined) {
      throw invalidCertificateError(
        'clientCertAuth needs a trustedCaFile: without one, clients are not asked for a certificate',
      );
    }
    if (files.allowedHostname !== undefined && files.trustedCaFile === undefined) {
      throw invalidCertificateError(
        'allowedHostname needs a trustedCaFile: without one, no certificates are requested',
      );
    }
    if (files.allowedHostname !== undefined && this.#files.allowedCn !== undefined) {
      throw invalidCertificateError('allowedCn and allowedHostname are mutually exclusive: use one of them');
    }
    this.logger = logger;
    this.#current = readCredentials(files);
    validateCredentials(this.#current, files);
    this.#warnIfExpired();
    this.#revocations = this.#openRevocations();
  }

  #openRevocations(): Revocations | null {
    const { crlFile } = this.#files;
    const { ca } = this.#current;
    if (crlFile === undefined) return null;
    if (ca === undefined)
      throw invalidCertificateError('crlFile needs a trustedCaFile: without one, no certificates are requested');
    return new Revocations(crlFile, ca, this.logger);
  }

  /**
   * Returns the certificates for a new handshake. If the files have changed, the new contents are used once they are
   * complete and the key matches the certificate. Until then, the previous certificates stay in use.
   */
  current(): Credentials {
    try {
      const credentials = readCredentials(this.#files);
      if (!areCredentialsEqual(credentials, this.#current)) this.#replace(credentials);
      this.#loggedProblem = '';
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
      if (error.message !== this.#loggedProblem) {
        this.logger.warn({ code: error.code }, `${error.message}. The previous certificates remain in use meanwhile`);
      }
      this.#loggedProblem = error.message;
    }
    return this.#current;
  }

  /** Returns an OpenSSL error code if the other side's certificate must be rejected, or null if it is acceptable. */
  findRejectionCode(certificateDer: Buffer): string | null {
    if (!this.#hasAllowedName(certificateDer)) return 'CERT_NAME_NOT_ALLOWED';
    if (this.#revocations === null) return null;
    this.#revocations.refresh(this.#current.ca ?? '');
    return this.#revocations.findRejectionCode(certificateDer);
  }

  #hasAllowedName(certificateDer: Buffer): boolean {
    const { allowedCn, allowedHostname } = this.#files;
    if (allowedCn === undefined && allowedHostname === undefined) return true;
    const certificate = new X509Certificate(certificateDer);
    if (allowedHostname === undefined) return certificate.toLegacyObject().subject.CN === allowedCn;
    const matchedName =
      isIP(allowedHostname) === 0 ? certificate.checkHost(allowedHostname) : certificate.checkIP(allowedHostname);
    return matchedName !== undefined;
  }

  /** Expiry of the revocation lists as a Unix time in seconds, or null if there are none or they do not expire. */
  crlExpirySeconds(): number | null {
    this.#revocations?.refresh(this.current().ca ?? '');
    const seconds = this.#revocations?.expirySeconds() ?? Number.POSITIVE_INFINITY;
    return Number.isFinite(seconds) ? seconds : null;
  }

  /** Expiry of the current certificate, as a Unix time in seconds. */
  expirySeconds(): number {
    return Date.parse(new X509Certificate(this.current().cert).validTo) / 1_000;
  }

  #replace(credentials: Credentials): void {
    validateCredentials(credentials, this.#files);
    this.#current = credentials;
    this.logger.info({ certFile: this.#files.certFile }, 'new certificates are in use');
    this.#warnIfExpired();
  }

  /**
   * Warns if the certificate has expired. As in etcd, the certificate stays in use, and peers log why they reject it.
   */
  #warnIfExpired(): void {
    const { validTo } = new X509Certificate(this.#current.cert);
    if (Date.parse(validTo) > Date.now()) return;
    this.logger.warn({ validTo }, `${this.#files.certFile} has expired, so other machines will reject it. Replace it`);
  }
}

function readCredentials({ certFile, keyFile, trustedCaFile }: TlsFiles): Credentials {
  const cert = readPemFile(certFile, 'the certificate');
  const key = readPemFile(keyFile, 'the private key');
  return trustedCaFile === undefined
    ? { cert, key }
    : { cert, key, ca: readPemFile(trustedCaFile, 'the CA’s certificate') };
}

function readPemFile(path: string, description: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (cause) {
    const { code = 'unreadable' } = cause as NodeJS.ErrnoException;
    throw invalidCertificateError(
      `cannot read ${description} ${path} (${code}): specify a PEM file that this process can read`,
      cause,
    );
  }
}

function areCredentialsEqual(a: Credentials, b: Credentials): boolean {
  return a.cert === b.cert && a.key === b.key && a.ca === b.ca;
}

/** Throws `InvalidCertificate` for problems that would make every handshake fail. */
function validateCredentials(
  { cert, key, ca }: Credentials,
  { certFile, keyFile, trustedCaFile = '' }: TlsFiles,
): void {
  const certificate = parseOrThrow(certFile, 'a certificate', () => new X509Certificate(cert));
  const privateKey = parseOrThrow(keyFile, 'a private key without a passphrase', () => createPrivateKey(key));
  if (ca !== undefined) parseOrThrow(trustedCaFile, 'a certificate', () => new X509Certificate(ca));
  if (!certificate.checkPrivateKey(privateKey)) {
    throw invalidCertificateError(
      `the key ${keyFile} does not belong to the certificate ${certFile}: use a matching pair`,
    );
  }
  parseOrThrow(certFile, 'a certificate that can be used', () =>
    loadNodeTls().createSecureContext({ cert, key, ...(ca === undefined ? {} : { ca }) }),
  );
}

function parseOrThrow<T>(path: string, description: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw invalidCertificateError(
      `${path} does not hold ${description} in PEM (${reason}): provide a valid PEM file`,
      cause,
    );
  }
}
