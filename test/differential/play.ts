/** Plays a scenario on a broker. The trace has the answer to each step, and the state of the queues behind it. */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { stretched } from '../../sim/real/chaos/until.ts'
import { Clients, expiresSoon } from './clients.ts'
import { nodes } from './scenario.ts'

/** After these steps the broker goes on working: it delivers, drops or deletes without an answer to wait for. */
const unanswered = ['consume', 'settle', 'cancel', 'disconnect', 'transaction', 'delete']
const settleMs = 15_000

/** Resolves with the trace of a broker whose state counts once it has not changed for `calmMs`. */
export async function record(scenario, urls: readonly string[], calmMs: number) {
  const isExpiring = (states) => scenario.queues.some(({ name, args }) => expiresSoon(args) && states[name].ready > 0)
  const trace = []
  const settle = async (look) => {
    for (let before: unknown; ; await sleep(calmMs)) {
      const states = await look()
      if (isDeepStrictEqual(states, before) && !isExpiring(states)) return states
      before = states
    }
  }
  for await (const entry of play(scenario, urls, settle)) trace.push(entry)
  return trace
}

/** Resolves with the first difference from `expected`, or with undefined. Answers must be equal at once. */
export async function differenceFrom(expected, scenario, urls: readonly string[]) {
  let at = 0
  const settle = async (look) => {
    const begun = performance.now()
    for (let pauseMs = 5; ; pauseMs = Math.min(2 * pauseMs, 500)) {
      const states = await look()
      if (isDeepStrictEqual(states, expected[at].states) || performance.now() - begun > stretched(settleMs))
        return states
      await sleep(pauseMs)
    }
  }
  for await (const actual of play(scenario, urls, settle)) {
    if (!isDeepStrictEqual(actual, expected[at]))
      return { at, step: scenario.steps[at], expected: expected[at], actual }
    at++
  }
  return undefined
}

async function* play(scenario, urls: readonly string[], settle) {
  const clients = new Clients(scenario, urls, `s${scenario.seed}-${randomUUID().slice(0, 6)}-`)
  const hasLimits = scenario.queues.some(({ isLimited }) => isLimited)
  try {
    for (const [at, step] of scenario.steps.entries()) {
      const answer = await clients.run(step)
      const isWorking = unanswered.includes(step.op) || (step.op === 'publish' && (hasLimits || clients.hasConsumers))
      const states = isWorking ? await settle(() => clients.look(at % nodes)) : undefined
      await clients.forgetDeleted(states ?? {})
      const faults = [...clients.ledger.faults].map((fault) => fault.replace(/s\d+-\w+-/, ''))
      yield { answer, ...(states && { states }), ...(faults.length > 0 && { faults }) }
    }
  } finally {
    await clients.end()
  }
}
