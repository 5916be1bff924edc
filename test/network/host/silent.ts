/** Addresses on this machine that do not answer: listeners that accept nobody, and have all waiting that the system lets wait. */
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'

/** Listens, says where, and never looks again. */
const source = `
const { createServer } = require('node:net')
const { parentPort, workerData } = require('node:worker_threads')
const ports = []
for (let i = 0; i < workerData; i++)
  createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 }, function () {
    if (ports.push(this.address().port) < workerData) return
    parentPort.postMessage(ports)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
  })
`

export async function silentAddresses(count: number) {
  const worker = new Worker(source, { eval: true, workerData: count })
  const ports = await new Promise<number[]>((resolve) => worker.once('message', resolve))
  const waiting: Socket[] = []
  await Promise.all(ports.map((port) => fill(port, waiting)))
  return {
    addresses: ports.map((port) => `/ip4/127.0.0.1/tcp/${port}`),
    async close() {
      for (const socket of waiting) socket.destroy()
      await worker.terminate()
    },
  }
}

async function fill(port: number, waiting: Socket[]): Promise<void> {
  for (let isFull = false; !isFull; ) {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined)
    waiting.push(socket)
    isFull = await Promise.race([
      sleep(200, true),
      new Promise<false>((resolve) => socket.once('connect', () => resolve(false))),
    ])
  }
}
