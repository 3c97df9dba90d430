import { onTestFinished, vi } from 'vitest';

/** Makes `process.platform` return `platform` until the current test ends. Modules that have read it keep their value. */
export function stubPlatform(platform: NodeJS.Platform): void {
  const spy = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
  onTestFinished(() => spy.mockRestore());
}
