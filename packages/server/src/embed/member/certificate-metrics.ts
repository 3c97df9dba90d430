import type { Exposition } from '../../metrics/exposition.ts';
import type { Certificates } from '../../transport/tls/certificates.ts';

/**
 * Writes metrics for the expiry times of certificates and revocation lists. A value in `ports` is null if that port has
 * no TLS.
 */
export function writeCertificateMetrics(
  ports: Readonly<Record<'clients' | 'peers', Certificates | null>>,
  out: Exposition,
): void {
  const write = (name: string, help: string, getExpirySeconds: (certificates: Certificates) => number | null): void => {
    const samples = Object.entries(ports).flatMap(([port, certificates]) => {
      const seconds = certificates === null ? null : getExpirySeconds(certificates);
      return seconds === null ? [] : [[{ port }, seconds] as const];
    });
    if (samples.length > 0) out.gauge(name, help, samples);
  };
  write('polder_certificate_expires_seconds', 'Expiry of the current certificate, in seconds since 1970.', (each) =>
    each.expirySeconds(),
  );
  write('polder_revocation_list_expires_seconds', 'Expiry of the revocation lists, in seconds since 1970.', (each) =>
    each.crlExpirySeconds(),
  );
}
