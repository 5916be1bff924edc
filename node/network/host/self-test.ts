/**
 * Sends a test message over an encrypted in-memory connection before the peer starts listening. This detects library
 * versions that have the expected private parts but behave differently.
 */
import type { ConnectionEncrypter, MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import type { Clock } from '../../base/ports.ts'
import { type Library, LibraryError, requireParts } from './library.ts'
import { tunedYamux } from './muxer.ts'

const testMs = 10_000
const word = Buffer.from('grapevine')

type Ends = readonly [MessageStream, MessageStream]

export async function testConnection(encrypter: ConnectionEncrypter, logger: object, clock: Clock): Promise<void> {
  const ends = multiaddrConnectionPair()
  try {
    requireParts('@libp2p/utils', ends[0], ['onData'])
    const secured = await inTime('@libp2p/noise', clock, () => secure(encrypter, ends))
    await inTime('@libp2p/yamux', clock, () => exchangeWord(secured, logger))
  } finally {
    for (const end of ends) end.abort(new Error('it was a trial'))
  }
}

async function secure(encrypter: ConnectionEncrypter, [outbound, inbound]: Ends): Promise<Ends> {
  const options = { skipStreamMuxerNegotiation: true }
  const [one, other] = await Promise.all([
    encrypter.secureOutbound(outbound, options),
    encrypter.secureInbound(inbound, options),
  ])
  return [one.connection, other.connection]
}

function exchangeWord([outbound, inbound]: Ends, logger: object): Promise<void> {
  return new Promise((resolve, reject) => {
    for (const end of [outbound, inbound]) end.addEventListener('close', ({ error }) => reject(error))
    const create = tunedYamux() as (components: object) => StreamMuxerFactory
    const { createStreamMuxer } = create({ logger })
    createStreamMuxer(inbound).addEventListener('stream', ({ detail }) => {
      detail.protocol = '/trial'
      detail.addEventListener('message', ({ data }) => {
        if (word.equals(data.subarray())) resolve()
      })
    })
    Promise.resolve(createStreamMuxer(outbound).createStream()).then((stream) => stream.send(word), reject)
  })
}

async function inTime<T>(library: Library, clock: Clock, act: () => Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>()
  const timer = clock.after(testMs, () =>
    late.reject(new LibraryError(library, 'does not complete a test connection in time')),
  )
  try {
    return await Promise.race([act(), late.promise])
  } catch (error) {
    throw error instanceof LibraryError ? error : new LibraryError(library, `fails (${error})`, error)
  } finally {
    timer.cancel()
  }
}
