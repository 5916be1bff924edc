import { spawnSync } from 'node:child_process'

export const isWindows: boolean = process.platform === 'win32'

/** Signals a child that leads a process group, with all that it has started. Windows can only kill them. */
export function signalTree(pid: number, signal: NodeJS.Signals): void {
  if (isWindows) return void spawnSync('taskkill', ['/pid', String(pid), '/t', '/f'], { stdio: 'ignore' })
  try {
    process.kill(-pid, signal)
  } catch (error) {
    // The group has ended, or has changed its user. macOS also answers EPERM if only zombies are left.
    if (!['ESRCH', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}
