/** How publishers hear that their messages are stored, in whatever order that happens. */
import * as assert from 'uvu/assert'
import { Confirms } from '../../../node/gateway/kit/confirms.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('kit')

function begin() {
  const answers: string[] = []
  const confirms = new Confirms({
    ack: (tag, multiple) => answers.push(multiple ? `up to ${tag}` : `${tag}`),
    nack: (tag) => answers.push(`not ${tag}`),
  })
  const told = async () => {
    await new Promise(process.nextTick)
    return answers.splice(0)
  }
  return { confirms, told }
}

test('one answer confirms all messages up to the oldest that is not stored', async () => {
  const { confirms, told } = begin()
  assert.equal([confirms.onRouted(1, 5), confirms.onRouted(1), confirms.onRouted(1, 4)], [1, 6, 7])
  confirms.onStored(3, 2)
  assert.equal(await told(), ['3', '4'])
  confirms.onStored(1, 2)
  assert.equal(await told(), ['up to 2'])
  confirms.onStored(7, 4)
  confirms.onStored(5)
  assert.equal(await told(), ['7', '8', '9', '10', '5'])
  confirms.onStored(6)
  assert.equal(await told(), ['6'])
})

test('a message is stored when all of its queues have it, and refused when one does not take it', async () => {
  const { confirms, told } = begin()
  const [both, none, either, last] = [2, 0, 2, 1].map((queues) => confirms.onRouted(queues)) as number[]
  confirms.onStored(both as number)
  assert.equal(await told(), [`${none}`])
  confirms.onStored(both as number)
  confirms.onFailed(either as number)
  confirms.onStored(either as number)
  confirms.onStored(last as number)
  assert.equal(await told(), [`${both}`, `not ${either}`, `${last}`])
})

test.run()
