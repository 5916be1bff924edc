/** The arguments that cannot be made up from a command's description, and the judgement of its outcome. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const schema = JSON.stringify({ type: 'STRING', schema: '', properties: {} })

/** These commands load or run a user's Java code before they send a request. */
const local = /^((functions|sources|sinks) (localrun|create|update)|schemas extract)$/

/** Returns patterns for commands, each with its arguments. The first match counts, and `=` marks a complete list. */
export function argumentsIn(folder) {
  const [file, output] = [join(folder, 'schema.json'), join(folder, 'download')]
  writeFileSync(file, schema)
  const pack = 'function://public/default/f@1'
  return Object.entries({
    'tenants (create|delete)': '=acme',
    'namespaces create': '=NS-new',
    'namespaces list-cluster': '=public/standalone',
    'namespaces clear-backlog': '--force',
    'namespaces (split-bundle|get-topic-positions)': '--bundle 0x00000000_0xffffffff',
    'namespaces set-subscription-auth-mode': '--subscription-auth-mode Prefix',
    'namespaces set-schema-autoupdate-strategy': '--compatibility Backward',
    'namespaces set-schema-compatibility-strategy': '--compatibility BACKWARD',
    'namespaces set-properties': '--properties a=b',
    '.* set-(dedupl.*n|delayed-delivery|auto-topic-creation|encryption-.*|is-allow-.*|schema-validation-enforce)':
      '--enable',
    '.* set-replicated-subscription-status': '--disable',
    '.* set-subscription-types-enabled': '--types Shared',
    '.* set-retention': '--time 1h --size 1G',
    '.* set-backlog-quota': '--policy producer_exception --limit 1G',
    '.* set-offload-policies': '--driver S3 --bucket b --region r --endpoint http://127.0.0.1:1',
    '.* set-inactive-topic-policies': '--enable-delete-while-inactive --delete-mode delete_when_no_subscriptions',
    '.* grant-permission': '--actions produce',
    '.* create-subscription': '--subscription other',
    '.* update-subscription-properties': '--property a=b',
    '.* expire-messages': '--expireTime 60',
    '.* reset-cursor': '--time 1h',
    '.* get-message-by-id': '--ledgerId LEDGER --entryId 0',
    '.* get-message-id': '--datetime 2020-01-01T00:00:00Z',
    'topics create': '=persistent://NS/new',
    'topics create-shadow-topic': '=persistent://NS/new --source persistent://NS/t',
    '.* list-partitioned-topics': '=NS',
    'non-persistent create-partitioned-topic': '=non-persistent://NS/new --partitions 2',
    'non-persistent (stats.*|get-partitioned-topic-metadata)': '=non-persistent://NS/t',
    '.* create-partitioned-topic': '=persistent://NS/new --partitions 2',
    '.* update-partitioned-topic': '=persistent://NS/p --partitions 2',
    '(topics|persistent) .*partitioned.*': '=persistent://NS/p',
    'schemas (upload|compatibility)': `--filename ${file}`,
    'functions upload': `--source-file ${file}`,
    'functions download': `--name f --destination-file ${output}`,
    'functions putstate': '--name f --state {"key":"a"}',
    'functions trigger': '--name f --trigger-value a',
    'functions querystate': '--name f --key a',
    '(functions|sources|sinks) (delete|get|restart|stop|start|status|stats)': '--name f',
    'packages list': '=public/default --type function',
    'packages upload': `=${pack} --description d --path ${file}`,
    'packages download': `=${pack} --path ${output}`,
    'packages update-metadata': `=${pack} --description d`,
    'packages .*': `=${pack}`,
    'resource-quotas reset.*': '--namespace NS',
    'transactions scale.*': '--replicas 2',
    'ns-isolation-policy set':
      '--auto-failover-policy-type min_available --auto-failover-policy-params min_limit=1,usage_threshold=80',
  })
}

export function verdictOf(name, isDone, answers) {
  if (isDone) return 'works'
  const { status, text } = answers.at(-1) ?? {}
  if (status === undefined && local.test(name)) return 'local'
  return status === 501 && !text.includes('Grapevine does not support') ? 'refused' : 'fails'
}
