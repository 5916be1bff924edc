/** Pure functions that turn facts about a peer and its mesh into findings with advice. */
import { byteText, peerText } from '../output.ts'
import type { Facts } from './facts.ts'
import { type Finding, risk, wrong } from './finding.ts'
import { friendFindings } from './friend.ts'
import { logFindings } from './log.ts'
import { placeFinding } from './place.ts'
import { removalFindings, shortfallFindings } from './shortfall.ts'
import { troubleFinding } from './trouble.ts'

const freeBytesMin = 256 * 1024 * 1024
/** More than network delay can explain. */
const clockMsMax = 5_000

export function diagnose(facts: Facts): Finding[] {
  const placed = placeFinding(facts.place)
  if (placed !== undefined) return [placed]
  return [
    ...diskFindings(facts),
    ...friendFindings(facts),
    ...meshFindings(facts),
    ...topicFindings(facts),
    ...workFindings(facts),
    ...logFindings(facts),
    ...shortfallFindings(facts),
    ...removalFindings(facts),
  ]
}

function diskFindings({ status, freeBytes }: Facts): Finding[] {
  const found: Finding[] = []
  if (status?.state === 'failing') {
    const failed = status.troubles.findLast((trouble) => trouble.type === 'storage-failed')
    found.push(
      wrong(
        'disk-failing',
        `The disk refuses writes: what friends send is not stored, and publishes fail. ${failed?.reason ?? ''}`.trim(),
        'Look at `dmesg` and `mount`: a disk with errors may have become read-only. Mend or replace it, then start the peer again.',
      ),
    )
  }
  if (status?.state === 'full')
    found.push(
      wrong(
        'disk-full',
        'The disk is full: what friends send is not stored, and publishes fail.',
        `Free some space${status.data === null ? '' : ` on the disk of ${status.data}`}, or start it with a lower --max-age or --max-bytes, so that it keeps less of each topic.`,
      ),
    )
  else if (freeBytes !== undefined && freeBytes < freeBytesMin)
    found.push(
      risk(
        'disk-nearly-full',
        `Only ${byteText(freeBytes)} are free on the disk of the data folder.`,
        'Free some space before writes fail.',
      ),
    )
  if (status?.state === 'draining')
    found.push(
      wrong('draining', 'The peer is stopping: it takes no more publishes.', 'Start it again when it has ended.'),
    )
  const lost = status?.troubles.filter(({ type }) => type === 'damage-lost').length ?? 0
  if (lost > 0)
    found.push(
      wrong(
        'damage-lost',
        `${lost} damaged places on the disk were given up: no friend has what was there.`,
        'Check the disk (`dmesg`, `smartctl`); more carriers (--keep) would have had it.',
      ),
    )
  return [...found, ...(status?.troubles ?? []).flatMap((trouble) => troubleFinding(trouble) ?? [])]
}

function meshFindings({ status, mesh = [], at }: Facts): Finding[] {
  const found: Finding[] = []
  const others = mesh.filter(({ id }) => id !== status?.id)
  const off = others.filter(({ time }) => Math.abs(time - at) > clockMsMax)
  if (off.length > 0 && off.length * 2 > others.length)
    found.push(
      wrong(
        'clock-wrong',
        `The clock of this machine differs by ${Math.round(Math.abs((off[0]?.time ?? at) - at) / 1_000)} s from those of most others.`,
        'Set it (`timedatectl set-ntp true`): times of records and expiry follow it.',
      ),
    )
  else
    for (const { id, name, time } of off)
      found.push(
        wrong(
          'clock-wrong',
          `The clock of peer ${peerText({ id, name })} is ${Math.round(Math.abs(time - at) / 1_000)} s ${time > at ? 'ahead' : 'behind'}.`,
          'Set it there (`timedatectl set-ntp true`): times of records and expiry follow it.',
        ),
      )
  const versions = [...new Set(mesh.map(({ version }) => version))].sort()
  if (versions.length > 1)
    found.push(
      risk(
        'versions-differ',
        `Peers of the mesh run different versions: ${versions.join(', ')}.`,
        'Bring them to one, one after the other.',
      ),
    )
  return found
}

function topicFindings({ status, mesh = [], topics = [] }: Facts): Finding[] {
  const keepers = mesh.filter(({ role }) => role === 'peer').length
  const alone = topics.filter(({ held, records, carriers }) => held !== 'none' && records > 0 && carriers <= 1)
  if (keepers < 2 || alone.length === 0) return []
  const names = alone
    .slice(0, 3)
    .map(({ name }) => name)
    .join(', ')
  const few = (status?.settings.keep ?? 3) < 2
  return [
    risk(
      'single-copy',
      `${alone.length === 1 ? 'Topic' : `${alone.length} topics, among them`} ${names}: nobody else carries ${alone.length === 1 ? 'it' : 'them'}, though there are other peers.`,
      few
        ? 'Peers were started with --keep below 2: start them with 3 (the default).'
        : 'Others take it up within seconds; where they do not, look at what `grapevine doctor` says there.',
    ),
  ]
}

function workFindings({ groups = [], queues = [] }: Facts): Finding[] {
  const idle = groups.filter(({ members, lag = 0 }) => members.length === 0 && lag > 0)
  const dead = queues.filter(({ dead = 0 }) => dead > 0)
  return [
    ...idle.map(({ name, topic, lag }) =>
      wrong(
        'nobody-works',
        `Group ${name} on ${topic} has no member, and ${lag} ${lag === 1 ? 'record waits' : 'records wait'}.`,
        `Start a consumer: \`grapevine consume ${topic} --group ${name} …\`.`,
      ),
    ),
    ...dead.map(({ name, settings, dead: count }) =>
      risk(
        'dead-letters',
        `Queue ${name} has ${count} dead ${count === 1 ? 'letter' : 'letters'}: they failed as often as they may.`,
        `See why with \`grapevine sub ${settings.deadLetter} --from earliest --json\`; when it is mended, \`grapevine queue redrive ${name}\`.`,
      ),
    ),
  ]
}
