/**
 * Parses certificate revocation lists (RFC 5280, section 5). OpenSSL's own check is too strict: it rejects every
 * connection if a list has expired, or if only one CA in the chain has a list. Node has no option to relax that check.
 */
import { constants, type KeyObject, verify, type X509Certificate } from 'node:crypto';

export interface RevocationList {
  /** The CA that signed the list, and issued the revoked certificates. */
  readonly ca: X509Certificate;
  /** Serial numbers of the revoked certificates, in uppercase hex without leading zeros. */
  readonly serials: ReadonlySet<string>;
  /** When the next list is due, or Infinity if this list gives no such time. */
  readonly nextUpdateMs: number;
}

/** The offsets of a DER element. Elements are not sliced into buffers, because a list can have 100,000 entries. */
interface DerElement {
  readonly tag: number;
  /** Offset of the element's header. */
  readonly headerStart: number;
  /** Offset of the element's content. */
  readonly contentStart: number;
  readonly end: number;
}

const [INTEGER, BIT_STRING, UTC_TIME, GENERALIZED_TIME, SEQUENCE] = [0x02, 0x03, 0x17, 0x18, 0x30];
/** Matches a revocation list in PEM. Some tools omit "X509" from the label. */
const CRL_PEM_BLOCK = /-----BEGIN (?:X509 )?CRL-----([^-]+)-----END (?:X509 )?CRL-----/g;

/** Returns the revocation lists in a file, each in DER. A PEM file can contain several. */
export function splitLists(file: Buffer): Buffer[] {
  const pemBlocks = [...file.toString('latin1').matchAll(CRL_PEM_BLOCK)];
  return pemBlocks.length === 0 ? [file] : pemBlocks.map(([, base64 = '']) => Buffer.from(base64, 'base64'));
}

/**
 * Parses and verifies a revocation list. Throws a RangeError if `der` is malformed. Returns null if none of the
 * `authorities` signed the list.
 */
export function readRevocationList(der: Buffer, authorities: readonly X509Certificate[]): RevocationList | null {
  const [signedPart, , signature] = readChildren(der, readElement(der, 0), SEQUENCE);
  const parts = readChildren(der, signedPart, SEQUENCE);
  // The version is optional. It is followed by the signature algorithm, the issuer and `thisUpdate`.
  if (parts[0]?.tag === INTEGER) parts.shift();
  const [, , , firstOptional, secondOptional] = parts;
  const hasNextUpdate = firstOptional?.tag === UTC_TIME || firstOptional?.tag === GENERALIZED_TIME;
  const revokedEntries = hasNextUpdate ? secondOptional : firstOptional;
  const serials = revokedEntries?.tag === SEQUENCE ? readSerials(der, revokedEntries) : new Set<string>();
  const nextUpdateMs = hasNextUpdate
    ? parseTime(firstOptional.tag, readContent(der, firstOptional, firstOptional.tag))
    : Number.POSITIVE_INFINITY;
  // A bit string begins with the number of unused bits.
  const signatureBytes = readContent(der, signature, BIT_STRING).subarray(1);
  const data = der.subarray(signedPart?.headerStart, signedPart?.end);
  const ca = authorities.find(({ publicKey }) => isSignatureValid(data, publicKey, signatureBytes));
  return ca === undefined ? null : { ca, serials, nextUpdateMs };
}

/** Normalizes a serial number to the format of `RevocationList.serials`. */
export function normalizeSerial(hexadecimal: string): string {
  const start = hexadecimal.search(/[^0]/);
  return hexadecimal.slice(start).toUpperCase();
}

/** Reads the revoked serial numbers, one from the start of each entry. */
function readSerials(der: Buffer, { contentStart, end }: DerElement): Set<string> {
  const serials = new Set<string>();
  for (let offset = contentStart; offset < end;) {
    const entry = readElement(der, offset);
    const serial = readElement(der, entry.contentStart);
    if (entry.tag !== SEQUENCE || serial.tag !== INTEGER) throw new RangeError('an entry has no serial number');
    serials.add(normalizeSerial(der.toString('hex', serial.contentStart, serial.end)));
    offset = entry.end;
  }
  return serials;
}

/**
 * Whether the signature is valid. Tries the common signature algorithms instead of parsing the list's algorithm field.
 */
function isSignatureValid(data: Buffer, key: KeyObject, signature: Buffer): boolean {
  const { asymmetricKeyType: type = '', asymmetricKeyDetails: details } = key;
  // Some keys for RSASSA-PSS allow a single digest, and OpenSSL throws for all others.
  const requiredDigest = details?.hashAlgorithm;
  const digests = type.startsWith('ed')
    ? [null]
    : requiredDigest === undefined
      ? ['sha256', 'sha384', 'sha512']
      : [requiredDigest];
  // RSA signatures use either PKCS #1 v1.5 or PSS padding (RFC 4055).
  const paddings = type === 'rsa' ? [{}, { padding: constants.RSA_PKCS1_PSS_PADDING }] : [{}];
  return digests.some((digest) => paddings.some((padding) => verify(digest, data, { key, ...padding }, signature)));
}

function readChildren(der: Buffer, parent: DerElement | undefined, tag: number): DerElement[] {
  if (parent?.tag !== tag) throw new RangeError('a DER element is missing or has the wrong tag');
  const children: DerElement[] = [];
  for (let offset = parent.contentStart; offset < parent.end; offset = children.at(-1)?.end ?? parent.end)
    children.push(readElement(der, offset));
  return children;
}

function readContent(der: Buffer, element: DerElement | undefined, tag: number): Buffer {
  if (element?.tag !== tag) throw new RangeError('a DER element is missing or has the wrong tag');
  return der.subarray(element.contentStart, element.end);
}

/** Reads the header of an element: a tag, and a length in one or more bytes. */
function readElement(der: Buffer, headerStart: number): DerElement {
  const firstLengthByte = der.readUInt8(headerStart + 1);
  const lengthBytes = firstLengthByte < 0x80 ? 0 : firstLengthByte - 0x80;
  const contentStart = headerStart + 2 + lengthBytes;
  const end = contentStart + (lengthBytes === 0 ? firstLengthByte : der.readUIntBE(headerStart + 2, lengthBytes));
  if (end > der.length) throw new RangeError('it is truncated');
  return { tag: der.readUInt8(headerStart), headerStart, contentStart, end };
}

/** Reads `YYMMDDhhmmssZ` (1950 to 2049) or `YYYYMMDDhhmmssZ`. */
function parseTime(tag: number, content: Buffer): number {
  const text = content.toString('latin1');
  const century = Number(text.slice(0, 2)) < 50 ? '20' : '19';
  const withCentury = tag === UTC_TIME ? century + text : text;
  const time = Date.parse(withCentury.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, '$1-$2-$3T$4:$5:$6Z'));
  if (Number.isNaN(time)) throw new RangeError('its date is not valid');
  return time;
}
