/**
 * Each peer of a chaos run preloads this file with `node --import`. It redirects the peer's connections to the run's
 * TCP proxy (`wires.ts`), and starts each connection with a line that names the caller and the destination port. It
 * also makes the peer's file writes fail while `fullFile` exists.
 */
import { existsSync } from 'node:fs'
import { open } from 'node:fs/promises'
import net from 'node:net'
import { devNull } from 'node:os'
import { type RouteOptions, routeVariable } from './route-options.ts'

interface Target {
  host?: string
  port?: number
  path?: string
}

const text = process.env[routeVariable]
if (text !== undefined) {
  const { name, port, fullFile } = JSON.parse(text) as RouteOptions
  throughWires(name, port)
  if (fullFile !== undefined) await fullWhile(fullFile)
}

function throughWires(name: string, port: number): void {
  const prototype = net.Socket.prototype as unknown as { connect(this: net.Socket, ...args: unknown[]): net.Socket }
  const { connect } = prototype
  prototype.connect = function (...args) {
    // Node's internal callers pass the options and the callback together in one array.
    const list = Array.isArray(args[0]) ? (args[0] as unknown[]) : args
    const target = list[0] as Target | undefined
    if (target?.host === '127.0.0.1' && target.port !== undefined && target.path === undefined) {
      const to = target.port
      this.prependOnceListener('connect', () => void this.write(`${name} ${to}\n`))
      list[0] = { ...target, port }
    }
    return connect.apply(this, args)
  }
}

async function fullWhile(file: string): Promise<void> {
  const handle = await open(devNull)
  const prototype = Object.getPrototypeOf(handle) as Record<string, (...args: unknown[]) => Promise<unknown>>
  await handle.close()
  for (const method of ['write', 'writev', 'writeFile']) {
    const write = prototype[method]
    if (write === undefined) continue
    prototype[method] = async function (this: unknown, ...args) {
      if (existsSync(file)) throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })
      return write.apply(this, args)
    }
  }
}
