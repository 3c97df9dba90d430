/** Creates the certificates for `polder up --tls`. They are regenerated at each start. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../cluster/cluster-file.ts';
import type { CredentialFiles } from '../cluster/credentials.ts';

export interface LocalCertificates {
  /** Fields for a member's configuration file. All members run on the same host, so they share a certificate. */
  readonly member: Readonly<Record<string, string>>;
  readonly client: Required<CredentialFiles>;
}

export async function makeCertificates(directory: string): Promise<LocalCertificates> {
  // Import the library lazily, because nothing else needs it.
  const { generate } = await import('selfsigned');
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const write = (name: string, content: string): string => {
    const path = join(directory, name);
    writeAtomically(path, content);
    return path;
  };
  const keyOptions = { keyType: 'ec', algorithm: 'sha256' } as const;
  const authority = await generate([{ name: 'commonName', value: 'polder up' }], {
    ...keyOptions,
    extensions: [
      { name: 'basicConstraints', cA: true, critical: true },
      { name: 'keyUsage', keyCertSign: true, critical: true },
    ],
  });
  // The CA's key is not stored, so nobody can sign more certificates with it.
  const ca = { cert: authority.cert, key: authority.private };
  const issue = async (name: string): Promise<{ cert: string; key: string }> => {
    const altNames = [
      { type: 2, value: 'localhost' },
      { type: 7, ip: '127.0.0.1' },
    ] as const;
    const extensions = [{ name: 'subjectAltName' as const, altNames: [...altNames] }];
    const certificate = await generate([{ name: 'commonName', value: name }], { ...keyOptions, ca, extensions });
    return { cert: write(`${name}.crt`, certificate.cert), key: write(`${name}.key`, certificate.private) };
  };
  const [member, client] = [await issue('member'), await issue('client')];
  const cacert = write('ca.crt', authority.cert);
  return {
    member: {
      certFile: member.cert,
      keyFile: member.key,
      trustedCaFile: cacert,
      peerCertFile: member.cert,
      peerKeyFile: member.key,
      peerTrustedCaFile: cacert,
    },
    client: { cacert, ...client },
  };
}
