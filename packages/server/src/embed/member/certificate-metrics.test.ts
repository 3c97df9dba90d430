import { copyFileSync } from 'node:fs';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { formatMetrics } from '../../metrics/exposition.ts';
import { Certificates } from '../../transport/tls/certificates.ts';
import { writeCertificateMetrics } from './certificate-metrics.ts';

const directory = temporaryDirectory();

test('the expiry metric reflects a replaced certificate even before any new connection', async () => {
  const authority = await TestAuthority.create(directory);
  const files = await authority.issue('m1', { expired: true });
  const logger = { debug: () => undefined, info: () => undefined, warn: () => undefined };
  const peerCertificates = new Certificates(files, logger);
  const remainingSeconds = (): number => {
    const metricsText = formatMetrics([
      (out) => writeCertificateMetrics({ clients: null, peers: peerCertificates }, out),
    ]);
    const [, expires = ''] = /^polder_certificate_expires_seconds\{port="peers"\} (\d+)$/m.exec(metricsText) ?? [];
    return Number(expires) - Date.now() / 1_000;
  };
  expect(remainingSeconds()).toBeLessThan(0);
  const replacement = await authority.issue('next');
  copyFileSync(replacement.certFile, files.certFile);
  copyFileSync(replacement.keyFile, files.keyFile);
  expect(remainingSeconds()).toBeGreaterThan(0);
  expect(formatMetrics([(out) => writeCertificateMetrics({ clients: null, peers: null }, out)]).trim()).toBe('');
});
