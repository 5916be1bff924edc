/** Turns the texts that the ledger knows into the values of messages, and back. */
import type { SimulatedPeer } from '../story/peer.ts'

export const asBytes = { codec: 'bytes' } as const

export interface Values {
  /** Call this once for a peer of each mesh. */
  prepare(peer: SimulatedPeer, meshNumber: number): Promise<void>
  encode(sender: SimulatedPeer, flow: string, text: string): Promise<Uint8Array>
  decode(reader: SimulatedPeer, flow: string, values: readonly Uint8Array[]): Promise<string[]>
}

export const jsonValues: Values = {
  prepare: async () => undefined,
  encode: async (_, __, text) => Buffer.from(JSON.stringify(text)),
  decode: async (_, __, values) => values.map((value) => JSON.parse(Buffer.from(value).toString())),
}

/** Each sender has its own schemas, and changes to a new one after eight messages. */
function fieldOf(text: string): string {
  const [sender = '', number] = text.split(' ')
  return `${sender.replace('-', '_')}_${Number(number) >> 3}`
}

/** All of these schemas can read all values, so only the name of the field shows a wrong schema. */
function register(peer: SimulatedPeer, subject: string, field: string): Promise<{ id: number }> {
  const schema = { type: 'record', name: 'Entry', fields: [{ name: field, type: 'string', default: '' }] }
  return peer.schemas().register(subject, { format: 'avro', schema })
}

/** Avro in Confluent's framing. A value that the reader's registry decodes differently comes back as its JSON. */
export const avroValues: Values = {
  async prepare(peer, meshNumber) {
    for (let count = 0; count <= meshNumber; count++) await register(peer, 'other-value', `other_${count}`)
  },
  async encode(sender, flow, text) {
    const { id } = await register(sender, `${flow}-value`, fieldOf(text))
    return Uint8Array.of(0, 0, 0, id >> 8, id, 2 * text.length, ...Buffer.from(text))
  },
  async decode(reader, flow, values) {
    const records = values.map((value) => ({ value }))
    const decoded = records.length === 0 ? [] : await reader.schemas().decode(flow, records)
    return records.map(({ value }, at) => {
      const text = Buffer.from(value).toString('utf8', 6)
      return decoded[at] === JSON.stringify({ [fieldOf(text)]: text }) ? text : `${text} as ${decoded[at]}`
    })
  },
}
