/** A gRPC proxy. Like HAProxy and nginx, it gives each stream a window of 64 KiB, and the connection a wide one. */
import { connect, createServer } from 'node:http2';

export const PROXY_PORT = 8_379;

export function startProxy(backendUrl) {
  const backend = connect(backendUrl, { maxSessionMemory: 500 });
  const server = createServer({ maxSessionMemory: 500, settings: { initialWindowSize: 65_535 } });
  server.on('session', (session) => session.setLocalWindowSize(2 ** 30));
  server.on('stream', (near, requestHeaders) => {
    const far = backend.request(requestHeaders);
    let trailers = {};
    near.on('error', () => {}).on('close', () => far.destroy());
    near.on('wantTrailers', () => near.sendTrailers(trailers)).pipe(far);
    far.on('error', () => {}).on('trailers', (received) => (trailers = received));
    far.on('response', (headers) => {
      if (near.closed) return;
      const endStream = headers['grpc-status'] !== undefined;
      near.respond(headers, { endStream, waitForTrailers: !endStream });
      if (!endStream) far.pipe(near);
    });
  });
  server.listen(PROXY_PORT);
}
