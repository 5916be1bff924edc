import { GrapevineError, type SendOptions } from '../../node/index.ts'
import { confirmationsFor, type Opened } from '../connect/open.ts'
import { type SourceOptions, sourceOf } from '../input/source.ts'
import { tellCount, writeJson } from '../output.ts'
import { stopSignal } from '../process/stop.ts'
import { type ByteQueue, type QueueCommandOptions, withQueue } from './open.ts'
import { SendWindow } from './send-window.ts'

interface SendArguments extends QueueCommandOptions, SourceOptions {
  delay?: number
  priority?: number
  tenant?: string
  groupId?: string
  stickyGroup?: string
  dedupId?: string
  jobId?: string
  expires?: number
  confirm?: number
  timeout?: number
}

export async function send(name: string, values: string[], options: SendArguments): Promise<void> {
  if (options.jobId !== undefined && values.length > 1) throw oneJobOnly()
  const stop = stopSignal()
  const window = new SendWindow()
  const source = await sourceOf(values, options, AbortSignal.any([stop, window.failed]))
  const result = { published: 0, confirmed: 0, copies: Number.POSITIVE_INFINITY }
  let isWhole = false
  const sendAll = async (queue: ByteQueue, opened: Opened) => {
    const settings = { ...settingsOf(options), confirm: await confirmationsFor(opened, options.confirm, stop) }
    try {
      for await (const { value } of source.records()) {
        if (stop.aborted || window.failed.aborted) break
        if (options.jobId !== undefined && result.published > 0) throw oneJobOnly()
        result.published++
        const sending = queue.send(value, settings).then(({ copies }) => {
          result.confirmed++
          result.copies = Math.min(result.copies, copies)
          source.onProgress(result)
        })
        await window.add(sending, value.length)
      }
    } finally {
      // Waits for the pending messages even if reading the input has failed.
      await window.settled()
    }
  }
  // A group id implies a FIFO queue, because only those have message groups.
  const fifo = options.groupId === undefined ? options.fifo : true
  try {
    await withQueue(name, { ...options, fifo }, sendAll, { stop })
    isWhole = result.confirmed === result.published && source.skipped === 0 && !stop.aborted
  } finally {
    source.end()
    const { published, confirmed, copies } = result
    if (options.json) await writeJson({ sent: published, confirmed, copies: Number.isFinite(copies) ? copies : 0 })
    else tellCount(`sent ${published}, confirmed ${confirmed}`, isWhole)
  }
  if (!isWhole) process.exitCode = 1
}

function oneJobOnly(): Error {
  const sentence = '--job-id names one message, and the queue would drop the others: send each job with its own id'
  return new GrapevineError('InvalidOption', sentence, { option: 'jobId' })
}

function settingsOf(options: SendArguments): SendOptions {
  return {
    delayMs: options.delay,
    priority: options.priority,
    tenant: options.tenant,
    groupId: options.groupId,
    stickyGroup: options.stickyGroup,
    dedupId: options.dedupId,
    jobId: options.jobId,
    expiresMs: options.expires,
    headers: options.header,
    timeoutMs: options.timeout,
  }
}
