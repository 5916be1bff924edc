import type { Stream, StreamMuxerFactory } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { tunedYamux } from '../../../node/network/host/muxer.ts'
import { silentLog } from '../../helper/silent-log.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('host')

test('who reads the names of protocols gets no more than they take, and the reader after that the rest', async ({
  use,
}) => {
  const create = tunedYamux() as (components: object) => StreamMuxerFactory
  const factory = create({ logger: silentLog })
  const [one, other] = multiaddrConnectionPair()
  const [from, to] = [factory.createStreamMuxer(one), factory.createStreamMuxer(other)]
  for (const muxer of [from, to]) use(() => muxer.abort(new Error('the test is over')))
  const pieces: number[] = []
  const read = ({ data }: { data: { byteLength: number } }) => pieces.push(data.byteLength)
  const received: Stream[] = []
  to.addEventListener('stream', ({ detail }) => {
    received.push(detail)
    detail.addEventListener('message', read)
  })

  const stream = await from.createStream()
  stream.send(new Uint8Array(100))
  stream.send(new Uint8Array(100_000))
  await stream.close()
  await until(() => received[0]?.remoteWriteStatus === 'closed')
  assert.equal(pieces, [100, limits.greetingBytesMax - 100])
  const [named] = received as [Stream]
  named.removeEventListener('message', read)
  named.protocol = '/a'
  named.addEventListener('message', read)
  await until(() => named.readableEnded)
  assert.equal(pieces.slice(2), [100_100 - limits.greetingBytesMax])

  const flood = await from.createStream()
  flood.send(new Uint8Array(2 * limits.unnamedBytesMax))
  await until(() => flood.status === 'reset')
})

test.run()
