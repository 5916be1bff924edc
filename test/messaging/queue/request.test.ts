/** Requests between simulated peers. */
import * as assert from 'uvu/assert'
import { closedError } from '../../../node/base/errors.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('request')

test('a request is answered by one of those who respond, errors are told, and nobody there is told at once', () =>
  simulate({ peers: 4 }, async (world) => {
    const [asker, a, b] = world.peers
    await world.sleep(3_000)
    const before = world.now
    const nobody = await refusal(asker.request('double', 1))
    assert.is(nobody.code, 'NoResponders')
    assert.ok(world.now - before < 4_000, `${world.now - before} ms`)
    const again = world.now
    assert.is((await refusal(asker.request('double', 1))).code, 'NoResponders')
    assert.ok(world.now - again < 50, 'known by then')

    const by = new Map<string, number>()
    for (const one of [a, b])
      one.run((peer) => {
        peer.topic<number>('double').respond(async (value, { headers, attempt }) => {
          by.set(one.name, (by.get(one.name) ?? 0) + 1)
          if (value < 0) throw new Error('it is negative')
          return { double: 2 * value, of: headers.from ?? null, attempt }
        })
      })
    await world.sleep(6_000)
    const started = world.now
    const answer = await asker.request('double', 21, { headers: { from: 'me' } })
    assert.equal(answer, { double: 42, of: 'me', attempt: 1 })
    assert.ok(world.now - started < 1_000, `${world.now - started} ms`)
    const answers = await Promise.all(
      Array.from({ length: 60 }, (_, i) => asker.request<{ double: number }>('double', i)),
    )
    assert.equal(
      answers.map(({ double }) => double),
      Array.from({ length: 60 }, (_, i) => 2 * i),
    )
    assert.ok((by.get(a.name) ?? 0) > 10 && (by.get(b.name) ?? 0) > 10, 'both have worked')
    const failed = await refusal(asker.request('double', -1))
    assert.equal([failed.code, (failed.data as { reason: string }).reason], ['RequestFailed', 'it is negative'])
    assert.is((await refusal(asker.request('no good', 1))).code, 'InvalidTopic')
    assert.is((await refusal(asker.request('double', 1, { timeoutMs: 0 }))).code, 'InvalidOption')
  }))

test('once a responder is ready, it answers requests of any peer, also of one that had asked in vain', () =>
  simulate({ peers: 4 }, async (world) => {
    await world.sleep(20_000)
    for (let turn = 0; turn < 8; turn++) {
      const topic = `new-${turn}`
      const responding = world.peers[turn % 4] as SimulatedPeer
      const asking = world.peers.filter((peer) => peer !== responding)
      if (turn % 2 === 1)
        assert.is((await refusal((asking[0] as SimulatedPeer).request(topic, 1))).code, 'NoResponders')
      const ready = Promise.withResolvers<void>()
      const began = world.now
      responding.run((peer) => {
        const responder = peer.topic<number>(topic).respond((value) => 2 * value)
        responder.ready.then(ready.resolve, ready.reject)
      })
      await ready.promise
      assert.ok(world.now - began < 500, `${world.now - began} ms in turn ${turn}`)
      for (const peer of [...asking, responding]) assert.is(await peer.request(topic, turn), 2 * turn)
    }
  }))

test('a responder that is closed before it is ready is not waited for', () =>
  simulate({ peers: 1 }, async (world) => {
    const closed = Promise.withResolvers<void>()
    world.peers[0].run(async (peer) => {
      const responder = peer.topic('early').respond(() => 1)
      void responder.close()
      await responder.ready
      closed.resolve()
    })
    await closed.promise
  }))

test('a request that nobody answers in time is over, for its asker and for the responders', () =>
  simulate({ peers: 2 }, async (world) => {
    const [asker, a] = world.peers
    let asked = 0
    a.run((peer) => {
      peer.topic('slow').respond(
        async () => {
          asked++
          await world.sleep(10_000)
        },
        { concurrency: 1 },
      )
    })
    await world.sleep(6_000)
    const both = await Promise.all([1, 2].map((value) => refusal(asker.request('slow', value, { timeoutMs: 2_000 }))))
    assert.equal(
      both.map(({ code }) => code),
      ['RequestTimeout', 'RequestTimeout'],
    )
    await world.sleep(20_000)
    assert.is(asked, 1, 'the second was over before its turn came')
  }))

test('a request is over in its time, although the clock is set back before it is known who responds', () =>
  simulate({ peers: 2 }, async (world) => {
    const [asker, a] = world.peers
    a.run((peer) => {
      peer.topic('slow').respond(() => world.sleep(20_000))
    })
    await world.sleep(6_000)
    const before = world.now
    const asking = refusal(asker.request('slow', 1, { timeoutMs: 2_000 }))
    await world.sleep(20)
    await asker.setClock(-30_000)
    assert.is((await asking).code, 'RequestTimeout')
    assert.ok(world.now - before < 2_100, `${world.now - before} ms`)
  }))

test('a request is answered although the clock of its asker is behind, also by who started anew where it could not hear of that', () =>
  simulate({ peers: [{ skewMs: -20_000 }, {}] }, async (world) => {
    const [asker, a] = world.peers as [SimulatedPeer, SimulatedPeer]
    a.run((peer) => {
      peer.topic<number>('double').respond((value) => 2 * value)
    })
    await world.sleep(6_000)
    assert.is(await asker.request('double', 21), 42)
    world.partition([asker], [a])
    await a.restart()
    await world.sleep(15_000)
    world.heal()
    await world.sleep(20_000)
    assert.is(await asker.request('double', 21), 42)
  }))

test('a request ends at once when its own peer closes', () =>
  simulate({ peers: 2 }, async (world) => {
    const [asker, a] = world.peers
    a.run((peer) => {
      peer.topic('slow').respond(() => world.sleep(20_000))
    })
    await world.sleep(6_000)
    const codes: string[] = []
    asker.run(async (peer) => {
      const asking = refusal(peer.request('slow', 1, { timeoutMs: 60_000 }))
      await world.sleep(1_000)
      const before = world.now
      const closing = peer.close()
      codes.push((await asking).code, (await refusal(peer.request('slow', 1))).code)
      assert.ok(world.now - before < 100, `${world.now - before} ms`)
      await closing
      codes.push((await refusal(peer.request('slow', 1))).code)
    })
    await world.sleep(10_000)
    assert.equal(codes, ['PeerClosed', 'PeerClosed', 'PeerClosed'])
  }))

test('when a responder dies in the middle, another answers', () =>
  simulate({ peers: 3, seed: 3 }, async (world) => {
    const [asker, a, b] = world.peers
    for (const one of [a, b])
      one.run((peer) => {
        peer.topic<number>('work').respond(async (value, { attempt }) => {
          await world.sleep(3_000)
          return [one.name, value, attempt]
        })
      })
    await world.sleep(8_000)
    const asking = Promise.all(
      Array.from({ length: 12 }, (_, i) => asker.request<[string, number, number]>('work', i, { timeoutMs: 40_000 })),
    )
    await world.sleep(1_500)
    await a.crash()
    const answers = await asking
    assert.ok(answers.every(([name]) => name === b.name))
    assert.ok(answers.some(([, , attempt]) => attempt === 2))
  }))

test('a handler that uses another peer, which is closed, has failed', () =>
  simulate({ peers: 2 }, async (world) => {
    const [asker, a] = world.peers
    let calls = 0
    a.run((peer) => {
      peer.topic('log').respond(() => {
        calls++
        throw closedError()
      })
    })
    await world.sleep(6_000)
    assert.is((await refusal(asker.request('log', 1))).code, 'RequestFailed')
    assert.is(calls, 1)
  }))

for (const end of ['drain', 'close'] as const)
  test(`what a responder works on is left to another where its peer ends with ${end}()`, () =>
    simulate({ peers: 3 }, async (world) => {
      const [asker, a, b] = world.peers
      asker.run((peer) => {
        peer.topic('slow').respond(() => world.sleep(20_000))
      })
      const begun = Promise.withResolvers<void>()
      a.run(async (peer) => {
        peer.topic('work').respond(async () => {
          begun.resolve()
          await Promise.race([peer.request('slow', 1), world.sleep(6_000)])
          await peer.topic('log').publish(1)
        })
        await begun.promise
        await peer[end]()
      })
      await world.sleep(6_000)
      const asking = asker.request('work', 1, { timeoutMs: 40_000 })
      await begun.promise
      b.run((peer) => {
        peer.topic('work').respond(() => b.name)
      })
      assert.is(await asking, b.name)
    }))

/** Errors as handlers throw them, each without a text where one is looked for, and what the asker is told. */
const strange: [() => unknown, RegExp][] = [
  [() => Object.assign(new Error('x'), { message: { field: 'is missing' } }), /is missing/],
  [() => Object.assign(Object.create(null), { code: 'EBAD' }), /EBAD/],
  [() => undefined, /without saying why/],
  [() => Symbol('odd'), /odd/],
  [() => ({ toString: () => ({}) }), /toString/],
  [() => `${'x'.repeat(999)}😀`, /^x{999}/],
  [
    () => ({
      get message() {
        throw new Error('no text')
      },
    }),
    /./,
  ],
  [() => revoked(), /./],
]

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

test('whatever a handler throws, its asker hears at once that it failed, and the next is answered', () =>
  simulate({ peers: 2 }, async (world) => {
    const [asker, a] = world.peers
    a.run((peer) => {
      peer.topic<number>('strange').respond((which) => {
        if (which < 0) return 'good'
        throw strange[which]?.[0]()
      })
    })
    await world.sleep(6_000)
    for (const [which, [, reason]] of strange.entries()) {
      const started = world.now
      const error = await refusal(asker.request('strange', which))
      assert.is(error.code, 'RequestFailed', String(reason))
      assert.match((error.data as { reason: string }).reason, reason)
      assert.ok(world.now - started < 1_000, `${world.now - started} ms`)
      assert.is(await asker.request('strange', -1), 'good')
    }
  }))

test('a request asks what its bytes and headers were when it was made', () =>
  simulate({ peers: 2 }, async (world) => {
    const [asker, a] = world.peers
    const codec = 'bytes'
    a.run((peer) => {
      peer.topic<Uint8Array>('echo', { codec }).respond(async (value, { headers }) => {
        return Buffer.concat([value, Buffer.from(headers.n ?? '')])
      })
    })
    await world.sleep(6_000)
    const buffer = Buffer.alloc(1)
    const headers: Record<string, string> = {}
    const answers = ['a', 'b', 'c'].map((text, i) => {
      buffer.write(text)
      headers.n = `${i}`
      return asker.request<Uint8Array>('echo', buffer, { codec, headers })
    })
    assert.equal(
      (await Promise.all(answers)).map(String),
      [97, 98, 99].map((byte, i) => `${byte},${48 + i}`),
    )
  }))

test('a request keeps a header of any name, and what is no text is refused by name', () =>
  simulate({ peers: 2 }, async (world) => {
    const [asker, a] = world.peers
    a.run((peer) => {
      peer
        .topic('names')
        .respond((_, { headers }) => Object.keys(headers).filter((name) => !name.startsWith('grapevine-')))
    })
    await world.sleep(6_000)
    const headers = JSON.parse('{"__proto__":"1","constructor":"2"}')
    assert.equal(await asker.request('names', null, { headers }), ['__proto__', 'constructor'])
    const refused = await refusal(asker.request('names', null, { headers: new Map([['a', 'b']]) as never }))
    assert.equal([refused.code, refused.data], ['InvalidOption', { option: 'headers' }])
    assert.match(refused.message, 'a Map')
  }))

test('a responder that restarts gets the request as a second attempt, and has its full time', () =>
  simulate({ peers: 2 }, async (world) => {
    const [asker, responder] = world.peers
    const attempts = []
    responder.run((peer) => {
      peer.topic('slow').respond(async (_, { attempt }) => {
        attempts.push(attempt)
        await world.sleep(3_000)
        return attempt
      })
    })
    await world.sleep(5_000)
    const asking = asker.request('slow', 1)
    await world.sleep(1_000)
    await responder.crash('power')
    await world.sleep(1_000)
    await responder.restart()
    assert.ok((await asking) > 1)
    assert.equal(attempts, [1, await asking])
  }))

test.run()
