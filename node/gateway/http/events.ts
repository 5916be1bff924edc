/** Streams events as JSON text. A client that falls behind by more than `limits.eventsMax` loses the oldest events. */
import type { WebSocket } from 'ws'
import type { GroupEvent, PeerEvent } from '../../base/types.ts'
import { type ApiBroker, groupOf } from './broker.ts'
import { failureOf } from './failures.ts'
import { groupOpening, parseJson } from './frame.ts'

export function serveEvents(socket: WebSocket, { peer }: ApiBroker): void {
  pump(socket, peer.events())
}

/** Streams the events of a group. The client's first message says which group. */
export function serveGroupEvents(socket: WebSocket, broker: ApiBroker): void {
  socket.on('error', () => {})
  socket.once('message', (text) => {
    try {
      const opening = parseJson(text.toString(), groupOpening)
      const { topic, group, log = false } = opening
      pump(socket, log ? broker.log(topic).group(group).events() : groupOf(broker, opening).events())
    } catch (error) {
      fail(socket, error)
    }
  })
}

function fail(socket: WebSocket, error: unknown): void {
  socket.send(JSON.stringify({ type: 'error', ...failureOf(error) }))
  socket.close(1000)
}

function pump(socket: WebSocket, from: AsyncIterable<PeerEvent | GroupEvent>): void {
  const events = from[Symbol.asyncIterator]()
  const end = () => {
    events.return?.().catch((error) => fail(socket, error))
  }
  socket.on('close', end)
  socket.on('error', end)
  socket.on('message', () => socket.close(1008, 'nothing is expected here'))

  const send = (text: string) => new Promise<boolean>((resolve) => socket.send(text, (error) => resolve(!error)))
  const sendAll = async () => {
    // The message `ready` tells the client that it will receive every event from now on.
    let open = await send('{"type":"ready"}')
    while (open) {
      const { done, value } = await events.next()
      open = !done && (await send(JSON.stringify(value)))
    }
    socket.close(1000)
  }
  sendAll().catch((error) => fail(socket, error))
}
