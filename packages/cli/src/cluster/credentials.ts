/** The TLS credentials of this process. They are global, because a command talks to only one cluster. */
import type { Certificates } from '@polder/client';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { readTextFile } from '../files/text-file.ts';

/** Paths of PEM files. The fields are named after etcdctl's flags. */
export interface CredentialFiles {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

let activeCertificates: Certificates = {};

export function setCredentials({ cacert, cert, key }: CredentialFiles): void {
  if ((cert === undefined) !== (key === undefined)) {
    throw new CommandError(ExitCode.usage, 'A client certificate needs its private key. Set both --cert and --key.');
  }
  activeCertificates = {
    ...(cacert === undefined ? {} : { ca: readPemFile('--cacert', cacert) }),
    ...(cert === undefined || key === undefined
      ? {}
      : { cert: readPemFile('--cert', cert), key: readPemFile('--key', key) }),
  };
}

/** Returns undefined for URLs without TLS. */
export function credentialsFor(url: string): Certificates | undefined {
  return url.startsWith('https:') ? activeCertificates : undefined;
}

function readPemFile(flag: string, path: string): string {
  try {
    return readTextFile(path);
  } catch (cause) {
    throw new CommandError(ExitCode.usage, `Cannot read ${path}, the file of ${flag}: ${messageOf(cause)}`, { cause });
  }
}
