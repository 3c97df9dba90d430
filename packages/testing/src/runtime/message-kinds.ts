const MAX_KINDS = 63;

/**
 * Maps message type names to numbers by hashing. Simulated latencies depend on these numbers, so a name must get the
 * same number in every run and every version of a program. If two names collide, traces use the first name for both.
 */
export class MessageKinds {
  readonly names: string[];

  constructor(names: readonly string[]) {
    this.names = Array.from({ length: MAX_KINDS }, () => '');
    for (const name of names) this.add(name);
  }

  /** Registers a message type name and returns its number. */
  add(name: string): number {
    let hash = 0;
    for (let i = 0; i < name.length; i++) hash = (Math.imul(hash, 31) + name.charCodeAt(i)) >>> 0;
    const kind = hash % MAX_KINDS;
    if (this.names[kind] === '') this.names[kind] = name;
    return kind;
  }
}
