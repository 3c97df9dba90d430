/** Shows the page in the user's browser. */

export interface ProcessInfo {
  readonly env: NodeJS.ProcessEnv;
  readonly platform: NodeJS.Platform;
  readonly stdout: { readonly isTTY?: boolean };
}

/** Whether this is an interactive desktop session. Scripts, tests and remote shells must not open windows. */
export function isInteractiveDesktop({ env, platform, stdout }: ProcessInfo): boolean {
  const isAnyVariableSet = (...names: string[]): boolean => names.some((name) => (env[name] ?? '') !== '');
  if (stdout.isTTY !== true || env['NODE_ENV'] === 'test') return false;
  if (isAnyVariableSet('CI', 'VITEST', 'NODE_TEST_CONTEXT', 'SSH_CONNECTION')) return false;
  // Without a desktop, xdg-open starts a text browser, which cannot run the page.
  return (
    platform === 'darwin' || platform === 'win32' || isAnyVariableSet('DISPLAY', 'WAYLAND_DISPLAY', 'WSL_DISTRO_NAME')
  );
}

/** Opens the URL and ignores failures. The command has already printed the URL, so the user can open it manually. */
export async function openBrowser(url: string): Promise<void> {
  try {
    const { default: open } = await import('open');
    (await open(url)).on('error', () => undefined);
  } catch {
    // The machine has no browser.
  }
}
