import type { Facts } from './facts.ts'
import { type Finding, peerText, risk, wrong } from './finding.ts'

/** A larger difference between two clocks cannot be explained by network delay. */
const clockMsMax = 5_000

export function clusterFindings(facts: Facts): Finding[] {
  return [...clockFindings(facts), ...versionFindings(facts)]
}

function clockFindings({ status, mesh = [], at }: Facts): Finding[] {
  const others = mesh.filter(({ id }) => id !== status?.id)
  const skewed = others.filter(({ time }) => Math.abs(time - at) > clockMsMax)
  const skewOf = (time: number) => `${Math.round(Math.abs(time - at) / 1_000)} s`
  const adviceFor = (machine: string) =>
    `Synchronise the clock of ${machine} (\`timedatectl set-ntp true\`), because record timestamps and expiry depend on it.`
  if (skewed.length * 2 > others.length)
    return [
      wrong(
        'clock-wrong',
        `The clock of this machine differs by ${skewOf(skewed[0]?.time ?? at)} from the clocks of most other peers.`,
        adviceFor('this machine'),
      ),
    ]
  return skewed.map((peer) =>
    wrong(
      'clock-wrong',
      `The clock of peer ${peerText(peer)} is ${skewOf(peer.time)} ${peer.time > at ? 'ahead' : 'behind'}.`,
      adviceFor('that machine'),
    ),
  )
}

function versionFindings({ mesh = [] }: Facts): Finding[] {
  const versions = [...new Set(mesh.map(({ version }) => version))].sort()
  if (versions.length < 2) return []
  return [
    risk(
      'versions-differ',
      `The peers of the cluster run different versions: ${versions.join(', ')}.`,
      'Upgrade the peers to the same version.',
    ),
  ]
}
