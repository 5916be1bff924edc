/** Rewrites the peer's messages in the words of the console. */
import { peerLabel } from './cluster.ts'
import { nameText } from './stored-name.ts'

const settings: Readonly<Record<string, string>> = {
  'retention.maxAgeMs': 'the retention in days',
  'retention.maxBytes': 'the retention in MiB',
  'retention.maxRecords': 'the retention in records',
  visibilityMs: 'the visibility timeout',
  leaseMs: 'the lease',
  maxReceives: 'the delivery limit',
  expiresMs: 'the TTL',
  unusedMs: 'the queue TTL',
  delayMs: 'the delay',
  backoffMs: 'the first back-off',
  backoffMaxMs: 'the longest back-off',
  maxLength: 'the maximum length',
  maxBytes: 'the maximum size',
  deadLetterExchange: 'the dead-letter exchange',
  deadLetterRoute: 'the dead-letter routing key',
  deadLetter: 'the dead-letter queue',
}

const setting = new RegExp(`\`?\\b(${Object.keys(settings).join('|')})\\b\`?`, 'g')

export function readable(message: string): string {
  return message
    .replace(/\bvhost-[\w-]+\.[\w.-]*[\w-]/g, nameText)
    .replace(/(?<!\/)\b12D3KooW\w{44}\b/g, peerLabel)
    .replace(setting, (word, name) => settings[name] ?? word)
}
