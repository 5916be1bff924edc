import * as assert from 'uvu/assert'
import { routerFindings } from '../../node/diagnosis/routers.ts'
import { suite } from '../helper/suite.ts'

const test = suite('friends')

function findingsOf(reachability: object, friends: object[] = []) {
  const status = { id: 'shop', reachability: { state: 'relayed', relays: [], unreached: [], ...reachability } }
  const mesh = [
    { id: 'shop', friends },
    { id: 'laptop', friends: [] },
  ]
  return routerFindings({ status, mesh, at: 0 })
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

test.run()
