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
  const peers = new Certificates(files, logger);
  const remainingSeconds = (): number => {
    const page = formatMetrics([(out) => writeCertificateMetrics({ clients: null, peers }, out)]);
    const [, expires = ''] = /^polder_certificate_expires_seconds\{port="peers"\} (\d+)$/m.exec(page) ?? [];
    return Number(expires) - Date.now() / 1_000;
  };
  expect(remainingSeconds()).toBeLessThan(0);
  const next = await authority.issue('next');
  copyFileSync(next.certFile, files.certFile);
  copyFileSync(next.keyFile, files.keyFile);
  expect(remainingSeconds()).toBeGreaterThan(0);
  expect(formatMetrics([(out) => writeCertificateMetrics({ clients: null, peers: null }, out)]).trim()).toBe('');
});
