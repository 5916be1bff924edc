import * as assert from 'uvu/assert'
import { routerFindings } from '../../../node/base/diagnosis/routers.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('friends')

function findingsOf(reachability: object, friends: object[] = [], members: object[] = []) {
  const status = { id: 'shop', reachability: { state: 'relayed', relays: [], unreached: [], ...reachability } }
  const mesh = [
    { id: 'shop', friends },
    { id: 'laptop', friends: [] },
  ]
  return routerFindings({ status, mesh, members, at: 0 })
}

const causesOf = (...facts: Parameters<typeof findingsOf>) => findingsOf(...facts).map(({ cause }) => cause)

test('the doctor warns if a peer has no relay, or if its relayed connections depend on one relay', () => {
  const relayed = [{ id: 'laptop', relay: 'cloud' }]
  assert.equal(causesOf({ state: 'unreachable' }), ['no-relay'])
  assert.equal(causesOf({ relays: ['cloud'] }, relayed), ['one-relay'])
  assert.equal(causesOf({ relays: ['cloud'] }, [{ id: 'laptop' }]), [])
  assert.equal(causesOf({ relays: ['cloud', 'office'] }, relayed), [])
})

test('the doctor says why a peer cannot be reached, unless that peer has stopped', () => {
  const unreached = ['laptop', 'stopped'].map((id) => ({ id, reason: 'its relay cannot be reached' }))
  const [finding, ...others] = findingsOf({ unreached })
  assert.match(JSON.stringify(finding), 'laptop is running, but this peer cannot connect to it: its relay cannot be')
  assert.equal(others, [])
})

test('the doctor warns if all relays are in one other zone', () => {
  const causesIn = (zones: string) => {
    const members = ['shop', 'one', 'two'].map((id, at) => ({ id, zone: zones[at] }))
    return causesOf({ relays: ['one', 'two'] }, [{ id: 'laptop', relay: 'one' }], members)
  }
  assert.equal(['abb', 'abc', 'aaa'].map(causesIn), [['one-relay-zone'], [], []])
})

test('the doctor names an announced address that does not work', () => {
  assert.match(findingsOf({ failingAddresses: ['/ip4/203.0.113.7/tcp/5002'] })[0].says, '/tcp/5002')
})

test.run()
