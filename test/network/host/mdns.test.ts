import * as assert from 'uvu/assert'
import { addressesFor } from '../../../node/network/host/mdns.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('host/mdns')
const at = (...ips: string[]) => ips.map((ip) => `/ip4/${ip}/tcp/4001`)
const told = (ip: string, addresses: string[]) =>
  addressesFor({ at: `/ip4/${ip}`, interface: ip, family: 4 }, addresses)

test('a network is told first where we are in it, and never where only this machine reaches us', () => {
  const addresses = at('127.0.0.1', '172.17.0.1', '192.168.1.20', '10.8.0.2')
  assert.equal(told('192.168.1.20', addresses), at('192.168.1.20', '172.17.0.1', '10.8.0.2'))
})

test('a network where machines give themselves their addresses is told ours, which the library leaves out', () => {
  assert.equal(told('169.254.7.7', at('127.0.0.1')), at('169.254.7.7'))
  assert.equal(told('169.254.7.7', at('127.0.0.1', '10.0.0.2')), at('169.254.7.7', '10.0.0.2'))
  assert.equal(told('169.254.7.7', []), [])
})

test.run()
