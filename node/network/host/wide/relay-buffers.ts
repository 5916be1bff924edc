/**
 * Adds backpressure to the relay server. The library reads from a sender without limit while the receiver is slow, so
 * one relayed connection could fill the relay's memory.
 */
import type { Stream } from '@libp2p/interface'
import { limits } from '../../../base/limits.ts'

interface Hop {
  stream: { unwrap(): Stream }
}

interface Internals {
  handleConnect(hop: Hop, options: object): Promise<void>
  stopHop(stop: object, options: object): Promise<Stream | undefined>
}

export function limitRelayBuffers(server: object): void {
  const inner = server as Internals
  const [handleConnect, stopHop] = [inner.handleConnect, inner.stopHop.bind(inner)]
  inner.handleConnect = async (hop, options) => {
    // The library keeps the two streams of a connection in local variables. Each call therefore gets its own `this`.
    const ends: { source?: Stream; destination?: Stream } = {}
    const unwrap = hop.stream.unwrap.bind(hop.stream)
    hop.stream.unwrap = () => (ends.source = unwrap())
    const call: Internals = Object.create(inner)
    call.stopHop = async (stop, stopOptions) => (ends.destination = await stopHop(stop, stopOptions))
    await handleConnect.call(call, hop, options)
    if (ends.source === undefined || ends.destination === undefined) return
    pauseWhileAhead(ends.source, ends.destination)
    pauseWhileAhead(ends.destination, ends.source)
  }
}

function pauseWhileAhead(from: Stream, to: Stream): void {
  let heldBytes = 0
  from.addEventListener('message', ({ data }) => {
    heldBytes += data.byteLength
    if (heldBytes > limits.relayBufferBytesMax && from.readStatus === 'readable') from.pause()
  })
  const send = to.send.bind(to)
  to.send = (data) => {
    heldBytes -= data.byteLength
    const canSendMore = send(data)
    if (heldBytes < limits.relayBufferBytesMax / 2 && from.readStatus === 'paused') from.resume()
    return canSendMore
  }
  // The library notices a reset only while it forwards data, so an idle connection would stay open at the other end.
  from.addEventListener('close', ({ error }) => error && to.abort(error), { once: true })
}
