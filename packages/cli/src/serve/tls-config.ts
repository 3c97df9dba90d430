/** Converts the TLS settings, which are named as in etcd, to `startMember` options. */
import type { MemberConfig } from '@polder/server/internal';
import { CommandError, ExitCode } from '../exit-code.ts';
import { TLS_SETTINGS } from './settings.ts';

type TlsField = keyof typeof TLS_SETTINGS;
type SettingReader = (field: TlsField) => unknown;

export function buildTlsConfig(readSetting: SettingReader): Pick<MemberConfig, 'clientTls' | 'peerTls'> {
  const clientTls = withRestrictions(
    readSetting,
    readTlsFiles(readSetting, ['certFile', 'keyFile', 'trustedCaFile', 'clientCrlFile', 'clientCertAuth']),
    { allowedHostname: 'clientCertAllowedHostname' },
    'certFile',
  );
  const peerTls = withRestrictions(
    readSetting,
    readTlsFiles(readSetting, [
      'peerCertFile',
      'peerKeyFile',
      'peerTrustedCaFile',
      'peerCrlFile',
      'peerClientCertAuth',
    ]),
    { allowedCn: 'peerCertAllowedCn', allowedHostname: 'peerCertAllowedHostname' },
    'peerCertFile',
  );
  if (clientTls === null && peerTls === null && readSetting('cipherSuites') !== undefined) {
    throw missingSettingError('certFile', 'cipherSuites requires TLS');
  }
  if (peerTls === null) return clientTls === null ? {} : { clientTls };
  const { trustedCaFile, clientCertAuth: _, ...files } = peerTls;
  if (trustedCaFile === undefined)
    throw missingSettingError('peerTrustedCaFile', 'members verify each other against a shared CA');
  return { ...(clientTls === null ? {} : { clientTls }), peerTls: { ...files, trustedCaFile } };
}

/** `fields` names the settings for the certificate, key, CA, revocation list and client authentication, in order. */
function readTlsFiles(readSetting: SettingReader, fields: readonly [TlsField, TlsField, TlsField, TlsField, TlsField]) {
  const [certFile, keyFile, trustedCaFile, crlFile] = fields
    .slice(0, 4)
    .map((field) => readSetting(field) as string | undefined);
  const requiresClientCert = readSetting(fields[4]) === true;
  if ([certFile, keyFile, trustedCaFile, crlFile].every((file) => file === undefined) && !requiresClientCert)
    return null;
  if (certFile === undefined) throw missingSettingError(fields[0], 'TLS needs a certificate');
  if (keyFile === undefined) throw missingSettingError(fields[1], 'the certificate needs its private key');
  // Client authentication needs a CA. Conversely, as in etcd, setting a CA is enough to require client certificates.
  if (requiresClientCert && trustedCaFile === undefined)
    throw missingSettingError(fields[2], 'a CA is needed to verify client certificates');
  if (crlFile !== undefined && trustedCaFile === undefined) {
    throw missingSettingError(fields[2], 'a revocation list requires a trusted CA');
  }
  return {
    certFile,
    keyFile,
    ...(trustedCaFile === undefined ? {} : { trustedCaFile }),
    ...(crlFile === undefined ? {} : { crlFile }),
    ...(requiresClientCert ? { clientCertAuth: true } : {}),
  };
}

/**
 * Adds the cipher suites and any restrictions on the remote side's certificate. The client and peer ports use the same
 * cipher suites.
 */
function withRestrictions<Files extends object>(
  readSetting: SettingReader,
  files: Files | null,
  fields: Readonly<Record<string, TlsField>>,
  certField: TlsField,
): (Files & { readonly cipherSuites?: readonly string[] }) | null {
  const restrictions = Object.entries(fields).flatMap(([name, field]) => {
    const value = readSetting(field);
    return value === undefined ? [] : [[name, value]];
  });
  if (files === null) {
    if (restrictions.length > 0) throw missingSettingError(certField, 'restricting certificate names requires TLS');
    return null;
  }
  const cipherSuites = readSetting('cipherSuites') as string[] | undefined;
  return { ...files, ...Object.fromEntries(restrictions), ...(cipherSuites && { cipherSuites }) };
}

function missingSettingError(field: TlsField, reason: string): CommandError {
  return new CommandError(
    ExitCode.usage,
    `${field} is missing: ${reason}. Set ${TLS_SETTINGS[field].flag.split(' ')[0]}.`,
  );
}
