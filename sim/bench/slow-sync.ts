/** Makes the disk as slow to sync as a cloud disk. Needs Linux and a C compiler. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** These programs are written in Go, whose system calls bypass the C library. */
export const isUndelayed = (system: string): boolean => /^(jetstream|etcd)/.test(system)

/** Applies to all processes that start afterwards. */
export function delaySyncs(ms: number): void {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-bench-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  const [library, source] = [join(folder, 'slow-sync.so'), join(import.meta.dirname, 'slow-sync.c')]
  execFileSync('cc', ['-shared', '-fPIC', `-DDELAY_MS=${ms}`, '-o', library, source, '-ldl'])
  process.env.LD_PRELOAD = library
}
