/**
 * The lock of a running peer is a local socket with a random name, which the system closes when the process ends. A
 * peer on the same machine stays connected to that socket. A paused process keeps its lock, and a process id plays no
 * part, so the end of the connection proves that the peer is down.
 */
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { limits } from '../../base/limits.ts'
import type { Lock, Random } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'

/** Resolves with undefined if the system allows no local socket. Other peers then never know this peer to be down. */
export async function systemLock(data: string | null, random: Random): Promise<Lock | undefined> {
  const name = Buffer.from(random.bytes(16)).toString('hex')
  const sockets = new Set<Socket>()
  const track = (socket: Socket): Socket => {
    sockets.add(socket)
    // Every error is followed by `close`.
    socket.on('error', () => undefined)
    return socket.on('close', () => sockets.delete(socket)).unref()
  }
  // The greeting tells a watcher that its connection was not dropped for the limit.
  const server = createServer((socket) => track(socket).resume().write('held')).unref()
  server.maxConnections = limits.lockWatchersMax
  server.listen({ path: pathOf(name), exclusive: true })
  if ((await once(server, 'listening').catch(expecting(isSystemError))) === undefined) return undefined
  server.on('error', expecting(isSystemError))
  return {
    name,
    device: data === null ? undefined : (await stat(data)).dev,
    watch(other, { onHeld, onFree }) {
      const socket = track(connect(pathOf(other)))
      socket.once('data', () => {
        socket.once('close', onFree)
        onHeld()
      })
      return { cancel: () => socket.off('close', onFree).destroy() }
    },
    release() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

function pathOf(name: string): string {
  if (process.platform === 'win32') return `\\\\.\\pipe\\grapevine-${name}`
  return process.platform === 'darwin' ? join(tmpdir(), `grapevine-${name}`) : `\0grapevine-${name}`
}
