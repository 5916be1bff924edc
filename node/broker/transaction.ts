import type { Settleable } from './consumer.ts'
import type { Envelope } from './producer.ts'

export interface TransactionWork {
  readonly sends: readonly { readonly envelope: Envelope; readonly body: Uint8Array }[]
  readonly acks: readonly Settleable[]
}

/** Interim, not atomic. SCAFFOLD */
export async function commit(
  producer: (outcomes: import('./producer.ts').SendOutcomes) => import('./producer.ts').Producer,
  { sends, acks }: TransactionWork,
): Promise<void> {
  let failed = 0
  const sender = producer({ isConfirmed: true, onRouted: () => 0, onStored() {}, onFailed: () => failed++ })
  for (const { envelope, body } of sends) await sender.send(envelope, body)
  await sender.stored()
  if (failed > 0) throw new Error('not stored')
  await Promise.all(acks.map((each) => each.ack()))
}
