/** Creates certificate files for tests without depending on the `openssl` command. */
import { createPrivateKey, webcrypto, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { X509CrlGenerator } from '@peculiar/x509';
import { generate } from 'selfsigned';

export interface IssueOptions {
  /** Names and addresses that the certificate is valid for. Default: 127.0.0.1. */
  readonly hosts?: readonly string[];
  readonly expired?: boolean;
}

const DAY_MS = 24 * 3_600_000;

export interface IssuedFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/**
 * A certificate authority for tests. It writes the certificates that it issues to `NAME.crt` and `NAME.key`. Its own
 * certificate is at `caFile`.
 */
export class TestAuthority {
  readonly caFile: string;
  readonly #directory: string;
  readonly #ca: { readonly cert: string; readonly key: string };

  private constructor(directory: string, name: string, ca: { cert: string; key: string }) {
    this.#directory = directory;
    this.#ca = ca;
    this.caFile = join(directory, `${name}.crt`);
    writeFileSync(this.caFile, ca.cert);
  }

  /** With `issuer`, creates an intermediate CA. */
  static async create(directory: string, name = 'ca', issuer?: TestAuthority): Promise<TestAuthority> {
    const generated = await generate([{ name: 'commonName', value: name }], {
      keyType: 'ec',
      algorithm: 'sha256',
      ...(issuer && { ca: issuer.#ca }),
      extensions: [
        { name: 'basicConstraints', cA: true, critical: true },
        { name: 'keyUsage', keyCertSign: true, critical: true },
      ],
    });
    return new TestAuthority(directory, name, { cert: generated.cert, key: generated.private });
  }

  async issue(name: string, { hosts = ['127.0.0.1'], expired = false }: IssueOptions = {}): Promise<IssuedFiles> {
    const altNames = hosts.map((host) =>
      isIP(host) === 0 ? ({ type: 2, value: host } as const) : ({ type: 7, ip: host } as const),
    );
    const generated = await generate([{ name: 'commonName', value: name }], {
      keyType: 'ec',
      algorithm: 'sha256',
      ca: this.#ca,
      notBeforeDate: new Date(Date.now() - 2 * DAY_MS),
      notAfterDate: new Date(Date.now() + (expired ? -DAY_MS : DAY_MS)),
      extensions: [{ name: 'subjectAltName', altNames }],
    });
    const files = { certFile: join(this.#directory, `${name}.crt`), keyFile: join(this.#directory, `${name}.key`) };
    writeFileSync(files.certFile, generated.cert);
    writeFileSync(files.keyFile, generated.private, { mode: 0o600 });
    return files;
  }

  /** Writes a revocation list with these certificates to `file`. */
  async revoke(file: string, revoked: readonly IssuedFiles[], { expired = false } = {}): Promise<void> {
    const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
    const key = createPrivateKey(this.#ca.key).export({ type: 'pkcs8', format: 'der' });
    const list = await X509CrlGenerator.create({
      issuer: new X509Certificate(this.#ca.cert).subject,
      thisUpdate: new Date(Date.now() - 2 * DAY_MS),
      nextUpdate: new Date(Date.now() + (expired ? -DAY_MS : DAY_MS)),
      entries: revoked.map(({ certFile }) => ({
        serialNumber: new X509Certificate(readFileSync(certFile)).serialNumber,
      })),
      signingAlgorithm: algorithm,
      signingKey: await webcrypto.subtle.importKey('pkcs8', key, algorithm, false, ['sign']),
    });
    writeFileSync(file, list.toString('pem'));
  }
}
