/** The process that holds one client. It runs each trial that its parent sends. */
import type { Client, Target } from './client.ts'
import type { Trial } from './plan.ts'
import { type Rates, runTrial } from './trial.ts'

export interface Order {
  via: keyof typeof openers
  target: Target
  trial: Trial
  cellMs: number
}

export type Answer = { step: string } | { rates: Rates } | { error: string }

/** Each process loads only the library of its own client. */
const openers = {
  embedded: async (target) => (await import('./clients/peer.ts')).openEmbedded(target),
  connectPeer: async (target) => (await import('./clients/peer.ts')).openConnected(target),
  http: async (target) => (await import('./clients/http.ts')).openHttp(target),
  cli: async (target) => (await import('./clients/cli.ts')).openCli(target),
  amqp091: async (target) => (await import('./clients/amqp091.ts')).openAmqp091(target),
  amqp10: async (target) => (await import('./clients/amqp10.ts')).openAmqp10(target),
  stomp: async (target) => (await import('./clients/stomp.ts')).openStomp(target),
  mqtt: async (target) => (await import('./clients/mqtt.ts')).openMqtt(target),
  sqs: async (target) => (await import('./clients/sqs.ts')).openSqs(target),
  kafka: async (target) => (await import('./clients/kafka.ts')).openKafka(target),
  openwire: async (target) => (await import('./clients/java.ts')).openJms(target),
  pulsar: async (target) => (await import('./clients/java.ts')).openPulsar(target),
} satisfies Record<string, (target: Target) => Promise<Client>>

let client: Client | undefined
const answer = (message: Answer) => void process.send?.(message)
const onError = (error: unknown) => answer({ error: String(error) })

async function run({ via, target, trial, cellMs }: Order): Promise<void> {
  client ??= await openers[via](target)
  answer({ rates: await runTrial(client, trial, { cellMs, onStep: (step) => answer({ step }) }) })
}

process.on('message', (order: Order) => {
  run(order).catch(onError)
})
// Clients leave the errors of their connections unhandled, so that these fail the running trial.
process.on('uncaughtException', onError)
process.on('disconnect', () => process.exit())
