import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { configPath, writeStartupConfig } from '../up/member-config.ts';
import { resolveServeConfig } from './serve-config.ts';

const MEMBER = { name: 'm1', data: 'x', members: 'm1=1@h:1/h:2' };
const directory = temporaryDirectory();

test('reads TLS settings from flags and the environment, under etcd’s names', () => {
  const flags = { ...MEMBER, certFile: 'c', keyFile: 'k', trustedCaFile: 'ca', clientCertAuth: true };
  const environment = { POLDER_PEER_CERT_FILE: 'pc', POLDER_PEER_KEY_FILE: 'pk', POLDER_PEER_TRUSTED_CA_FILE: 'pca' };
  const config = resolveServeConfig(flags, environment);
  expect(config.clientTls).toEqual({ certFile: 'c', keyFile: 'k', trustedCaFile: 'ca', clientCertAuth: true });
  expect(config.peerTls).toEqual({ certFile: 'pc', keyFile: 'pk', trustedCaFile: 'pca' });
  expect(resolveServeConfig(MEMBER, {})).not.toHaveProperty('clientTls');
  const withCrls = resolveServeConfig({ ...flags, clientCrlFile: 'crl', peerCrlFile: 'pcrl' }, environment);
  expect([withCrls.clientTls?.crlFile, withCrls.peerTls?.crlFile]).toEqual(['crl', 'pcrl']);
  const restrictions = { clientCertAllowedHostname: 'app', peerCertAllowedCn: 'm', cipherSuites: 'TLS_A,TLS_B' };
  const withRestrictions = resolveServeConfig({ ...flags, ...restrictions }, environment);
  const cipherSuites = ['TLS_A', 'TLS_B'];
  expect(withRestrictions).toMatchObject({
    clientTls: { allowedHostname: 'app', cipherSuites },
    peerTls: { allowedCn: 'm', cipherSuites },
  });
});

test('an incomplete TLS configuration is rejected, and the error names the missing setting', () => {
  const incompleteConfigs = [
    [{ certFile: 'c' }, 'keyFile is missing'],
    [{ keyFile: 'k' }, 'certFile is missing'],
    [{ trustedCaFile: 'ca' }, 'certFile is missing'],
    [{ clientCertAuth: true }, '--cert-file'],
    [{ certFile: 'c', keyFile: 'k', clientCertAuth: true }, 'trustedCaFile is missing'],
    [{ certFile: 'c', keyFile: 'k', clientCrlFile: 'crl' }, 'trustedCaFile is missing'],
    [{ peerCrlFile: 'crl' }, 'peerCertFile is missing'],
    [{ peerCertAllowedCn: 'm' }, 'peerCertFile is missing'],
    [{ cipherSuites: 'TLS_A' }, 'certFile is missing'],
    [{ peerCertFile: 'c', peerKeyFile: 'k' }, '--peer-trusted-ca-file'],
    [{ certFile: '' }, 'It must be the path of a file'],
    [{ clientCertAuth: 'perhaps' }, 'It must be true or false'],
  ] as const;
  for (const [incomplete, message] of incompleteConfigs) {
    expect(() => resolveServeConfig({ ...MEMBER, ...incomplete }, {}), JSON.stringify(incomplete)).toThrow(message);
  }
});

test('"polder up" adds certificates to member configs, and removes them when started without TLS', () => {
  const entry = { name: 'm1', id: 1, peerHost: 'h', peerPort: 1, clientHost: 'h', clientPort: 2, pid: null };
  const readConfig = () => resolveServeConfig({ config: configPath(directory, 'm1') }, {});
  const writeConfig = (member: Record<string, string> | null) => {
    const certificates = member === null ? null : { member, client: { cacert: '', cert: '', key: '' } };
    const settings = { breakable: false, logLevel: 'info', certificates };
    writeStartupConfig(directory, { cluster: 'c', members: [entry] }, entry, settings);
  };
  writeConfig({ certFile: 'c', keyFile: 'k' });
  expect(readConfig().clientTls).toEqual({ certFile: 'c', keyFile: 'k' });
  writeConfig(null);
  expect(readConfig()).not.toHaveProperty('clientTls');
});
