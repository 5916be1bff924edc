import * as fc from 'fast-check'
import { generate, parser } from 'mqtt-packet'
import * as assert from 'uvu/assert'
import { plainPacketOf } from '../../../node/gateway/mqtt/plain-packets.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('mqtt')

test('the quick decoder agrees with mqtt-packet, or leaves the packet to it', () => {
  const packets = fc.record({
    cmd: fc.constantFrom('publish', 'puback'),
    topic: fc.oneof(fc.string(), fc.string({ unit: 'binary' })),
    payload: fc.uint8Array({ maxLength: 300, size: 'max' }).map(Buffer.from),
    qos: fc.nat(2),
    retain: fc.boolean(),
    dup: fc.boolean(),
    messageId: fc.nat(65_535),
    properties: fc.constantFrom(undefined, { userProperties: { a: 'b' } }),
  })
  let decoded = 0
  const agrees = (packet, protocolVersion, bit) => {
    const bytes = generate(packet, { protocolVersion })
    // The reader has checked the length already.
    if (bit < 8 || bit >= 24) bytes[bit >> 3] ^= 1 << (bit & 7)
    const ours = plainPacketOf(bytes, protocolVersion)
    if (ours === undefined) return
    const found = []
    parser({ protocolVersion })
      .on('packet', (each) => found.push(each))
      .parse(bytes)
    for (const field of [...Object.keys(ours), 'properties']) assert.equal(ours[field], found[0][field], field)
    decoded++
  }
  fc.assert(fc.property(packets, fc.constantFrom(3, 4, 5), fc.nat(100), agrees), { seed: 1, numRuns: 2_000 })
  assert.ok(decoded > 500)
})

test.run()
