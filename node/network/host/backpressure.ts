import type { Stream } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'
import { Wakeup } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'

/**
 * Iterates over the data of a stream, and pauses the stream while more than `limits.readAheadBytes` is buffered.
 * libp2p's own iterator buffers without limit.
 */
export async function* readWithBackpressure(stream: Stream): AsyncGenerator<Uint8Array | Uint8ArrayList> {
  const waiting: (Uint8Array | Uint8ArrayList)[] = []
  let bytes = 0
  let ended = stream.status !== 'open' || stream.readableEnded
  const changes = new Wakeup()
  const onMessage = (event: { data: Uint8Array | Uint8ArrayList }) => {
    waiting.push(event.data)
    bytes += event.data.byteLength
    if (bytes > limits.readAheadBytes && stream.readStatus === 'readable') stream.pause()
    changes.wake()
  }
  const onEnd = () => {
    ended = true
    changes.wake()
  }
  stream.addEventListener('message', onMessage)
  stream.addEventListener('end', onEnd)
  stream.addEventListener('close', onEnd)
  try {
    while (true) {
      for (let chunk = waiting.shift(); chunk !== undefined; chunk = waiting.shift()) {
        yield chunk
        bytes -= chunk.byteLength
        if (bytes < limits.readAheadBytes / 2 && stream.readStatus === 'paused') stream.resume()
      }
      if (ended) return
      await changes.next()
    }
  } finally {
    stream.removeEventListener('message', onMessage)
    stream.removeEventListener('end', onEnd)
    stream.removeEventListener('close', onEnd)
  }
}
