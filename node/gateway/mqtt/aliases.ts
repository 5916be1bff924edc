/** Checks the topics of a client's messages, and resolves the client's topic aliases. */
import type { IPublishPacket } from 'mqtt-packet'
import { limits } from '../../base/limits.ts'
import { MqttError } from './errors.ts'
import { messageOptions } from './options.ts'

export class TopicAliases {
  #topics: Map<number, string> | undefined

  /** Returns the packet's topic without checking the packet. The result is empty for an unknown alias. */
  peek({ topic, properties }: IPublishPacket): string {
    return topic || (this.#topics?.get(properties?.topicAlias ?? 0) ?? '')
  }

  /** Like `peek` for consecutive packets, which can define aliases for each other. */
  peekAll(packets: readonly IPublishPacket[]): string[] {
    const ahead = new TopicAliases()
    ahead.#topics = new Map(this.#topics)
    return packets.map((packet) => {
      ahead.#define(packet)
      return ahead.peek(packet)
    })
  }

  /** Returns the packet's topic, and remembers the alias that the packet defines. Throws `MqttError`. */
  take(packet: IPublishPacket): string {
    const { topic, properties } = packet
    if (/[+#]/.test(topic) || Buffer.byteLength(topic) > limits.subjectBytesMax)
      throw new MqttError('invalidTopic', 'a topic has wildcards, or is too long')
    for (const name in properties)
      if (messageOptions.find(name) === undefined)
        throw new MqttError('protocolError', `PUBLISH cannot have the property ${name}`)
    const alias = properties?.topicAlias
    if (alias !== undefined && !(alias >= 1 && alias <= limits.mqttAliasMax))
      throw new MqttError('invalidAlias', `a topic alias must be from 1 to ${limits.mqttAliasMax}`)
    this.#define(packet)
    const name = this.peek(packet)
    if (name === '') throw new MqttError('protocolError', 'a message has neither a topic nor a known alias')
    return name
  }

  #define({ topic, properties }: IPublishPacket): void {
    if (properties?.topicAlias === undefined || topic === '') return
    this.#topics ??= new Map()
    this.#topics.set(properties.topicAlias, topic)
  }
}
