/**
 * The protocol with which a peer finds out whether a friend can dial it. See docs/internals/mesh.md, "Relays".
 */
import type { Connection, Stream } from '@libp2p/interface'
import { z } from 'zod'
import { within } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock, WideArea } from '../../../base/ports.ts'
import { addressOf, isOnThisMachine, isWebSocket, machineOf } from '../address.ts'
import { converse } from './conversation.ts'

export const dialBackProtocol = '/grapevine/dial-back/1'

const addressList = z.array(z.string()).max(limits.addressesPerCardMax)
const requestShape = z.object({ listen: addressList, announce: addressList })
const answerShape = z.object({
  isReachable: z.boolean(),
  /** The IP address that the request came from, such as `/ip4/203.0.113.7`. Missing if a proxy may have hidden it. */
  observed: z.string().max(64).optional(),
})

export type DialBackRequest = z.infer<typeof requestShape>
export type DialBackAnswer = z.infer<typeof answerShape>

export async function askDialBack(
  connection: Connection,
  request: DialBackRequest,
  signal: AbortSignal,
): Promise<DialBackAnswer> {
  const stream = await connection.newStream(dialBackProtocol, { signal })
  return converse(stream, signal, async ({ send, receive }) => {
    await send(request)
    return receive(answerShape)
  })
}

export interface DialBackServer {
  clock: Clock
  probe: WideArea['probe']
  /** Runs before the answer that the peer is unreachable, because that peer asks for a reservation next. */
  startRelay(): Promise<void>
}

export function answerDialBack(server: DialBackServer, stream: Stream, { remoteAddr }: Connection): Promise<void> {
  return within(server.clock, limits.dialTimeoutMs, (signal) =>
    converse(stream, signal, async ({ send, receive }) => {
      const { listen, announce } = await receive(requestShape)
      const observed = machineOf(remoteAddr.toString())
      // Other listen addresses are private to the peer's site. From here, they may lead to an unrelated machine.
      const addresses = [...announce, ...listen.filter((address) => machineOf(address) === observed)]
      const isReachable = await probeAny(server, addresses)
      if (!isReachable) await server.startRelay()
      await send({ isReachable, ...(!isWebSocket(remoteAddr.toString()) && { observed }) })
    }),
  )
}

async function probeAny({ clock, probe }: DialBackServer, texts: readonly string[]): Promise<boolean> {
  const addresses = texts.filter((text) => !isOnThisMachine(text)).flatMap((text) => addressOf(text) ?? [])
  const done = new AbortController()
  try {
    await within(clock, limits.dialBackMs, (late) =>
      Promise.any(addresses.map((address) => probe(address, AbortSignal.any([late, done.signal])))),
    )
    return true
  } catch {
    // Every failure of a probe means that the address is not reachable from here.
    return false
  } finally {
    done.abort()
  }
}
