/**
 * Reads the memory limit of Linux's control groups. Node's own reading ignores the limits of parent groups, such as a
 * systemd slice, and takes the soft limit of version 1, which a process may exceed.
 */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { isSystemError } from '../../base/tasks.ts'

/** Returns the lowest limit of this process's group and its parents, or Infinity. */
export function cgroupMemoryBytes(root = '/sys/fs/cgroup', membership = '/proc/self/cgroup'): number {
  const groups = textAt(membership)
  const first = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m.exec(groups)?.[1]
  const [mount, names] =
    first === undefined ? [root, ['memory.max', 'memory.high']] : [`${root}/memory`, ['memory.limit_in_bytes']]
  let lowest = Number.POSITIVE_INFINITY
  // In a container, the group's own files may be mounted at the top, although its path is longer.
  for (let path = posix.join('/', first ?? /^0::(.*)$/m.exec(groups)?.[1] ?? ''); ; path = posix.dirname(path)) {
    for (const name of names) lowest = Math.min(lowest, Number(textAt(posix.join(mount, path, name))) || lowest)
    if (path === '/') return lowest
  }
}

function textAt(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (isSystemError(error)) return ''
    throw error
  }
}
