/** The certificate revocation lists (CRLs) of one TLS listener. Their file can be replaced while the listener runs. */
import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { PolderError } from '@polder/core/internal';
import type { TlsLogger } from './certificates.ts';
import { normalizeSerial, type RevocationList, readRevocationList, splitLists } from './revocation-list.ts';

const CERTIFICATE_PEM_BLOCK = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export class Revocations {
  readonly #file: string;
  readonly #logger: TlsLogger;
  /** The file's fingerprint (inode, size and times) when the lists were last read. */
  #loadedFingerprint = '';
  #caPem = '';
  #authorities: readonly X509Certificate[] = [];
  #lists: readonly RevocationList[] = [];
  /** The last logged problem with the file, so that each problem is logged only once. */
  #loggedProblem = '';

  /** `ca` holds the trusted CAs in PEM. Throws `InvalidCertificate`, which names the file and says what to do. */
  constructor(file: string, ca: string, logger: TlsLogger) {
    this.#file = file;
    this.#logger = logger;
    this.#load(ca);
    this.#logProblem('');
  }

  /**
   * Reloads the lists if the file or the CAs have changed. If the file is unusable, the previous lists remain in use:
   * they are still correct, and rejecting all certificates would stop the cluster.
   */
  refresh(ca: string): void {
    let problem = '';
    try {
      if (this.#load(ca)) this.#logger.info({ crlFile: this.#file }, 'new revocation lists are in use');
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
      problem = `${error.message} Until then the previous lists remain in use, and later revocations have no effect.`;
    }
    this.#logProblem(problem);
  }

  /** The earliest expiry time among the lists, in seconds since 1970. */
  expirySeconds(): number {
    return Math.min(...this.#lists.map(({ nextUpdateMs }) => nextUpdateMs)) / 1_000;
  }

  /**
   * Returns the OpenSSL error code if the certificate is rejected, and null otherwise. The certificate's issuers are
   * looked up among the trusted CAs, because some versions of Node do not expose the chain that a client sent
   * (nodejs/node#65579).
   */
  findRejectionCode(certificateDer: Buffer): 'CERT_REVOKED' | 'UNABLE_TO_GET_CRL' | null {
    let certificate = new X509Certificate(certificateDer);
    // Walk up the chain of issuers. The number of trusted CAs bounds its length.
    for (const _ of this.#authorities) {
      if (this.#isRevoked(certificate)) return 'CERT_REVOKED';
      const child = certificate;
      const issuer = this.#authorities.find((ca) => child.checkIssued(ca) && child.verify(ca.publicKey));
      // A trusted CA may be an intermediate one, whose issuer is not in the file.
      if (issuer === undefined) return this.#authorities.includes(child) ? null : 'UNABLE_TO_GET_CRL';
      if (issuer.fingerprint256 === child.fingerprint256) return null;
      certificate = issuer;
    }
    return null;
  }

  #isRevoked(certificate: X509Certificate): boolean {
    const serial = normalizeSerial(certificate.serialNumber);
    return this.#lists.some(({ ca, serials }) => serials.has(serial) && certificate.checkIssued(ca));
  }

  /** Loads the lists if the file or the CAs have changed, and returns whether it did. */
  #load(ca: string): boolean {
    const fingerprint = this.#readFingerprint();
    if (fingerprint === this.#loadedFingerprint && ca === this.#caPem) return false;
    const authorities = (ca.match(CERTIFICATE_PEM_BLOCK) ?? []).map(parseCertificate);
    this.#lists = this.#readLists(authorities);
    [this.#loadedFingerprint, this.#caPem, this.#authorities] = [fingerprint, ca, authorities];
    return true;
  }

  /** Returns a fingerprint of the file, so that large lists are reread only after a change. */
  #readFingerprint(): string {
    const { ino, size, mtimeNs, ctimeNs } = this.#accessFile(() => statSync(this.#file, { bigint: true }));
    return [ino, size, mtimeNs, ctimeNs].join();
  }

  #readLists(authorities: readonly X509Certificate[]): RevocationList[] {
    const bytes = this.#accessFile(() => readFileSync(this.#file));
    if (bytes.length === 0)
      throw invalidCertificateError(
        `${this.#file} is empty. Provide a signed revocation list, even if it revokes nothing.`,
      );
    return splitLists(bytes).map((der) => {
      const list = this.#parse(der, authorities);
      if (list !== null) return list;
      throw invalidCertificateError(
        `No trusted CA has signed the revocation list ${this.#file} with SHA-256 or better. ` +
          'Add the certificate of the CA that signed it to the trusted CA file, or use a list signed by a trusted CA.',
      );
    });
  }

  #parse(der: Buffer, authorities: readonly X509Certificate[]): RevocationList | null {
    try {
      return readRevocationList(der, authorities);
    } catch (cause) {
      if (!(cause instanceof RangeError)) throw cause;
      const reason = 'code' in cause ? 'it is truncated' : cause.message;
      throw invalidCertificateError(
        `${this.#file} has no valid revocation list (${reason}). Provide a CRL in PEM or DER.`,
        cause,
      );
    }
  }

  #accessFile<Result>(operation: () => Result): Result {
    try {
      return operation();
    } catch (cause) {
      const { code = 'unreadable' } = cause as NodeJS.ErrnoException;
      throw invalidCertificateError(
        `Cannot read the revocation list ${this.#file} (${code}). Check the path and its permissions.`,
        cause,
      );
    }
  }

  /**
   * Logs `problem`, or if that is empty, warns of an expired list. The same warning is not logged twice in a row.
   * Expired lists remain in use, as in etcd, because a revoked certificate stays revoked.
   */
  #logProblem(problem: string): void {
    const isExpired = this.expirySeconds() * 1_000 <= Date.now();
    const warning =
      problem === '' && isExpired
        ? `The revocation list ${this.#file} has expired. It remains in use, but later revocations have no effect. Replace it.`
        : problem;
    if (warning !== '' && warning !== this.#loggedProblem) this.#logger.warn({ code: 'InvalidCertificate' }, warning);
    this.#loggedProblem = warning;
  }
}

function parseCertificate(pem: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (cause) {
    throw invalidCertificateError('One of the certificates in the trusted CA file is damaged. Replace it.', cause);
  }
}

export function invalidCertificateError(message: string, cause?: unknown): PolderError {
  return new PolderError('InvalidCertificate', message, cause === undefined ? undefined : { cause });
}
