/** Each shipped alert rule fires for a fault and not just short of it, and links to a remedy. */
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { parse, stringify } from 'yaml'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('alerts')
const root = join(import.meta.dirname, '../../..')
const file = join(root, 'cli/deploy/alerts.yaml')
const { rules } = parse(readFileSync(file, 'utf8')).groups[0]

const [age, consumers] = ['queue_oldest_age_seconds{queue="q"}', 'queue_consumers{queue="q"}']
/** The alert, a series with a bad and a good value, and other series. The rules are evaluated after an hour. */
const cases = [
  ['PeerDown', 'peer_up{peer="a"}', 0, 1],
  ['PeerSilent', 'info{id="b"}', '1x40 _x20', '1x55 _x5'],
  ['ClusterSilent', 'info{id="a"}', '_', 1],
  ['UnderReplicated', 'under_replicated{kind="log"}', 1, 0],
  ['NoMajority', 'log_offline_partitions{log="l"}', 1, 0],
  ['NoMajority', 'queue_offline{queue="q"}', 1, 0],
  ['DiskBlocksPublishers', 'peer_blocked{peer="a",reason="disk"}', 1, 0],
  ['MemoryBlocksPublishers', 'peer_blocked{peer="a",reason="memory"}', 1, 0],
  ['DiskLow', 'disk_free_bytes', 399, 400, { disk_watermark_bytes: 100 }],
  ['DiskFillsSoon', 'disk_free_bytes', '10000-30x60', '10000-20x60', { disk_watermark_bytes: 100 }],
  ['ResourceRunsOut', 'resource_used{resource="memory"}', 80, 79, { 'resource_limit{resource="memory"}': 100 }],
  ['QuotaRunsOut', 'quota_used{name="shop"}', 80, 79, { 'quota_limit{name="shop"}': 100 }],
  ['CertificateExpires', 'expiry_timestamp_seconds{kind="certificate"}', 14 * 86_400, 15 * 86_400],
  ['InviteExpires', 'expiry_timestamp_seconds{kind="invite"}', 7_000, 7_300],
  ['QueueWithoutConsumer', age, 301, 300, { [consumers]: 0 }],
  ['QueueWithoutConsumer', 'queue_holds_dead_letters{queue="q"}', '_', 1, { [age]: 301, [consumers]: 0 }],
  ['QueueStuck', age, 301, 300, { [consumers]: 1 }],
  ['QueueWithoutConsumer', 'queue_linked{queue="q"}', '_', 1, { [age]: 301, [consumers]: 0 }],
  ['QueueStuck', 'queue_linked{queue="q"}', '_', 1, { [age]: 301, [consumers]: 1 }],
  ['LinkStuck', 'link_stuck{link="shop"}', 1, 0, { 'link_oldest_age_seconds{link="shop"}': 1_000_000 }],
  ['LinkStuck', 'link_missed_records{link="shop"}', '3x45 7x14', 7],
  ['LinkStuck', 'link_missed_records{link="shop"}', '_x45 7x15', '_x45 0x15'],
  ['GroupLags', 'group_oldest_age_seconds{topic="t",group="g"}', 301, 300],
  ['GroupLags', 'log_group_oldest_age_seconds{log="l",group="g"}', 301, 300],
  ['GroupLags', 'subscription_oldest_age_seconds{topic="t",subscription="s"}', 301, 300],
  ['QueueNearlyFull', 'queue_records{queue="q",state="ready"}', 8, 7, { 'queue_max_length{queue="q"}': 10 }],
  ['DeadLetters', 'queue_dead_letters{queue="q"}', 1, 0],
  ['SessionAbandoned', 'session_oldest_age_seconds{session="s"}', 86_401, 86_400],
  ['SevereEvent', 'events_total{type="fork"}', '0x55 1x4', 1],
  ['WarningEvent', 'events_total{type="limit-reached"}', '0x55 1x4', 1],
]

const fires = 'promtool finds that each rule fires for its fault, and no rule fires without a fault'
if (spawnSync('promtool', ['--version']).error) test.skip(fires, 'promtool is not installed')
else
  test(fires, ({ dir }) => {
    const testOf = (alert, series, firing) => ({
      name: `${alert} ${JSON.stringify(series)}`,
      interval: '1m',
      input_series: Object.entries({ 'info{id="a"}': 1, ...series }).map(([name, values]) => ({
        series: `grapevine_${name}`,
        values: typeof values === 'number' ? `${values}x60` : values,
      })),
      promql_expr_test: [
        {
          expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: '1h',
          exp_samples: firing ? [{ labels: `{alertname="Grapevine${alert}"}`, value: 1 }] : [],
        },
      ],
    })
    const tests = cases.flatMap(([alert, name, bad, good, others]) => [
      testOf(alert, { ...others, [name]: bad }, true),
      testOf(alert, { ...others, [name]: good }, false),
    ])
    const path = join(dir(), 'tests.yaml')
    writeFileSync(path, stringify({ rule_files: [file], evaluation_interval: '1m', tests }))
    const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', path], { encoding: 'utf8' })
    assert.is(status, 0, stdout + stderr)
  })

test('each rule has a case and a remedy, and a peer exports its metrics', async ({ use }) => {
  const metrics = await (await peerOf(use)).metrics()
  const headings = readFileSync(join(root, 'docs/operate/troubleshooting.md'), 'utf8').match(/^#+ .*/gm)
  const links = headings.map(
    (each) =>
      `docs/operate/troubleshooting.md#${each
        .replace(/^#+ |`/g, '')
        .toLowerCase()
        .replaceAll(' ', '-')}`,
  )
  for (const { alert, expr, annotations } of rules) {
    assert.ok(
      cases.some(([name]) => alert === `Grapevine${name}`),
      alert,
    )
    assert.ok(links.includes(annotations.runbook_url), annotations.runbook_url)
    for (const name of expr.match(/grapevine_\w+/g)) assert.match(metrics, `# TYPE ${name} `)
  }
})

test.run()
