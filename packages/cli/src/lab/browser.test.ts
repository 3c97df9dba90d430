import { expect, test } from 'vitest';
import { isInteractiveDesktop, type ProcessInfo } from './browser.ts';

const DESKTOP: ProcessInfo = { env: { DISPLAY: ':0' }, platform: 'linux', stdout: { isTTY: true } };

test.each<[string, Partial<ProcessInfo>]>([
  ['on X11', {}],
  ['on Wayland', { env: { WAYLAND_DISPLAY: 'wayland-0' } }],
  ['on macOS', { env: {}, platform: 'darwin' }],
  ['on Windows', { env: {}, platform: 'win32' }],
])('a browser opens from a terminal %s', (_, overrides) => {
  expect(isInteractiveDesktop({ ...DESKTOP, ...overrides })).toBe(true);
});

test.each<[string, Partial<ProcessInfo>]>([
  ['if stdout is not a TTY', { stdout: {} }],
  ['without a desktop', { env: { DISPLAY: '' } }],
  ['in CI', { env: { DISPLAY: ':0', CI: 'true' } }],
  ['over SSH', { env: { SSH_CONNECTION: '::1 50000 ::1 22' }, platform: 'darwin' }],
  ['under the test runner, even with a terminal', { env: { ...process.env, DISPLAY: ':0' } }],
])('no browser opens %s', (_, overrides) => {
  expect(isInteractiveDesktop({ ...DESKTOP, ...overrides })).toBe(false);
});
