/** Minimal type declarations for benchmark dependencies that ship no types or are optional. */
declare module 'opossum' {
  interface Options {
    timeout?: number | false;
    errorThresholdPercentage?: number;
    resetTimeout?: number;
    volumeThreshold?: number;
    rollingCountTimeout?: number;
    capacity?: number;
    errorFilter?: (error: unknown) => boolean;
  }
  export default class CircuitBreaker {
    constructor(action: (...parameters: never[]) => Promise<unknown>, options?: Options);
    fire(...parameters: unknown[]): Promise<unknown>;
    fallback(produceValue: () => unknown): this;
    on(event: string, listener: (...parameters: unknown[]) => void): this;
    open(): void;
    close(): void;
    shutdown(): void;
    readonly opened: boolean;
    readonly halfOpen: boolean;
    readonly closed: boolean;
  }
}

declare module 'undici' {
  export class BalancedPool {
    constructor(upstreams: string[]);
    request(options: { path: string; method: 'GET' }): Promise<{ body: { text(): Promise<string> } }>;
  }
}
