import { setTimeout as sleep } from 'node:timers/promises'
import type { Stream, StreamMuxerFactory } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { tunedYamux } from '../../../node/network/host/muxer.ts'
import { handClock } from '../../helper/clock.ts'
import { silentLog } from '../../helper/silent-log.ts'
import { spy } from '../../helper/spy.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('host/muxer')

const MiB = 2 ** 20

test('a stream that is used takes more at once, also where both sides are slow and the way is short', async () => {
  const create = tunedYamux() as (components: object) => StreamMuxerFactory
  const factory = create({ logger: silentLog })
  const [one, other] = multiaddrConnectionPair()
  const [from, to] = [factory.createStreamMuxer(one), factory.createStreamMuxer(other)]
  let received: Stream | undefined
  let bytes = 0
  to.addEventListener('stream', ({ detail }) => {
    received = detail
    detail.protocol = '/a'
    detail.addEventListener('message', ({ data }) => {
      bytes += data.byteLength
    })
  })
  const stream = await from.createStream()
  for (let sent = 0; sent < 4 * MiB; sent += MiB / 4) {
    stream.send(new Uint8Array(MiB / 4))
    await until(() => bytes === sent + MiB / 4, 5_000, 'it came')
    await sleep(20)
  }
  received?.pause()
  stream.send(new Uint8Array(8 * MiB))
  await until(() => stream.writeBufferLength < 6 * MiB, 1_000, 'most of a window is on its way')
  assert.is(bytes, 4 * MiB)
  for (const muxer of [from, to]) muxer.abort(new Error('the test is over'))
})

test('a frame is never as long as the window, so that a slow line has something to hand on soon', async () => {
  const create = tunedYamux() as (components: object) => StreamMuxerFactory
  const factory = create({ logger: silentLog })
  const [one, other] = multiaddrConnectionPair()
  const [from, to] = [factory.createStreamMuxer(one), factory.createStreamMuxer(other)]
  let bytes = 0
  let longest = 0
  to.addEventListener('stream', ({ detail }) => {
    detail.protocol = '/a'
    detail.addEventListener('message', ({ data }) => {
      bytes += data.byteLength
      longest = Math.max(longest, data.byteLength)
    })
  })
  const stream = await from.createStream()
  stream.send(new Uint8Array(4 * MiB))
  await until(() => bytes === 4 * MiB, 5_000, 'it came')
  assert.is(longest, limits.streamFrameBytesMax)
  for (const muxer of [from, to]) muxer.abort(new Error('the test is over'))
})

test('a stream with a large window sends only one burst at a time', async ({ use }) => {
  const muxer = tunedYamux()({ logger: silentLog }).createStreamMuxer(multiaddrConnectionPair()[0])
  use(() => muxer.abort(new Error('the test is over')))
  const stream = await muxer.createStream()
  stream.handleWindowUpdate({ header: { flag: 0, length: limits.windowBytesMax } })
  const [sizes, { sendFrame }] = [[], stream]
  stream.sendFrame = (header, body) => sizes.push(header.length) && sendFrame(header, body)
  stream.send(new Uint8Array(2 * limits.streamBurstBytesMax))
  assert.is(await until(() => sizes[0]), limits.streamBurstBytesMax)
})

test('a waiting stream sends when the connection drains, although another stream fills it again', async ({ use }) => {
  const muxer = tunedYamux()({ logger: silentLog }).createStreamMuxer(multiaddrConnectionPair()[0])
  use(() => muxer.abort(new Error('the test is over')))
  const stream = await muxer.createStream()
  stream.onMuxerNeedsDrain()
  stream.send(new Uint8Array(10))
  assert.is(stream.writeBufferLength, 10)
  stream.onMuxerDrain()
  stream.onMuxerNeedsDrain()
  await until(() => stream.writeBufferLength === 0)
})

test('the small frames of one turn share a write', async ({ use }) => {
  const clock = handClock()
  const [connection] = multiaddrConnectionPair()
  const muxer = tunedYamux(clock)({ logger: silentLog }).createStreamMuxer(connection)
  use(() => muxer.abort(new Error('the test is over')))
  clock.pass(0)
  const writes = spy(use, connection, 'send')
  for (let i = 0; i < 20; i++) await muxer.createStream()
  clock.pass(0)
  assert.is(writes.callCount(), 1)
})

test('small frames are not answered with a window update each', async ({ use }) => {
  const ends = multiaddrConnectionPair()
  const [from, to] = ends.map((end) => tunedYamux()({ logger: silentLog }).createStreamMuxer(end))
  for (const muxer of [from, to]) use(() => muxer.abort(new Error('the test is over')))
  let bytes = 0
  to.addEventListener('stream', ({ detail }) =>
    detail.addEventListener('message', ({ data }) => {
      bytes += data.byteLength
    }),
  )
  const answers = spy(use, ends[1], 'send')
  const stream = await from.createStream()
  for (let i = 0; i < 20; i++) {
    stream.send(new Uint8Array(1))
    await until(() => bytes > i)
  }
  assert.ok(answers.callCount() < 5, `${answers.callCount()} answers`)
})

test.run()
