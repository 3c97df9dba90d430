import { type FieldSerializer, SerializableState, serializeNested } from '../../../consensus/codecs.ts';
import type { RegistersHost } from '../../../registers/index.ts';
import type { DiskResult } from '../../../world/world.ts';

/**
 * Base class of simulated members. It forwards their events to `RegistersHost`, the same code that runs in production.
 */
export abstract class HostedProcess extends SerializableState {
  abstract readonly host: RegistersHost;

  start(): void {
    this.host.start();
  }

  onFrame(from: number, frame: Uint8Array): void {
    this.host.onFrame(from, frame);
  }

  onDisk(token: number, result: DiskResult): void {
    this.host.onDisk(token, result);
  }

  onWake(): void {
    this.host.onWake();
  }

  onControl(): void {}

  /** Runs one iteration of the host's event loop. */
  turn(): void {
    this.host.turn();
  }

  /** Saves or restores the host's state. */
  serializeFields(field: FieldSerializer): void {
    serializeNested(field, this.host);
  }
}
