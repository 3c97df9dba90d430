export const ASKS_FOR_CERTIFICATE = 'it asks for a certificate: give one, and its key (--cert, --key)';
export const MAY_DISTRUST =
  'perhaps it does not trust the certificate of this client, which may be revoked, expired or of another CA: see the member’s log';

/** Actionable explanations of failed TLS handshakes, by Node's error code. "It" is the peer. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [/^CERT_HAS_EXPIRED$/, 'its certificate has expired: replace it'],
  [/^CERT_NOT_YET_VALID$/, 'its certificate is not valid yet: compare the clocks of both machines'],
  [
    /^CERT_NAME_NOT_ALLOWED$/,
    'its certificate does not have the allowed name: give it one that has, or change the setting',
  ],
  [/^CERT_REVOKED$/, 'its certificate was revoked: give it a new one'],
  [
    /^UNABLE_TO_GET_CRL$/,
    'the CA of its certificate is not in the trusted CA file, so nobody knows whether it was revoked: add that CA’s certificate',
  ],
  [
    /^(UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|CERT_UNTRUSTED|INVALID_CA)/,
    'its certificate is of a CA that is not trusted here: name that CA’s certificate (--cacert, or the trusted CA file)',
  ],
  [/^INVALID_PURPOSE$/, 'its certificate is not made for this: it needs the usages "server" and "client"'],
  [/WRONG_VERSION_NUMBER|HTTP_REQUEST|PACKET_LENGTH_TOO_LONG/, 'it does not speak TLS: both sides must, or neither'],
  [/DID_NOT_RETURN_A_CERTIFICATE/, 'it shows no certificate, and needs one of the trusted CA'],
  [/ALERT_(CERTIFICATE_REQUIRED|HANDSHAKE_FAILURE)/, ASKS_FOR_CERTIFICATE],
  [/ALERT_(UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_\w+)/, 'it does not trust the certificate that it was shown'],
];

/** Explains a TLS failure. Returns null if the error has another cause. */
export function whyNotTrusted(error: unknown): string | null {
  const { code, host, cert } = (error ?? {}) as {
    code?: unknown;
    host?: string;
    cert?: { subjectaltname?: string };
  };
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const names = cert?.subjectaltname ?? 'no name at all';
    return `its certificate is for ${names}, not for ${host}: use an address that it has, or give it one for this`;
  }
  return REASONS.find(([pattern]) => pattern.test(String(code)))?.[1] ?? null;
}
