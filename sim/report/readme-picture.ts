/** `node sim/report/readme-picture.ts [SEED]` writes the README's picture: a record goes around a killed peer. */
import { writeFileSync } from 'node:fs'
import { colors } from '../../node/base/spread/drawing.ts'
import { runPlan } from '../run.ts'
import { parseScenario } from '../scenario/scenario.ts'
import { detoursOf, journeysOf, spreadOf } from './journey.ts'
import { drawJourney } from './picture.ts'
import { copiesOf, packed, type RecordedBatch, type Recording } from './recording.ts'

const seed = Number(process.argv[2] ?? 1)
const killMs = 12_000
const endMs = 16_000

async function record(timeline: string): Promise<Recording> {
  const { plan } = parseScenario(`
lasts: ${endMs}ms
peers: { peer: 60 }
publish: [{ by: peer-30, topic: news, every: 500ms, from: 6s }]
read: [{ by: all, topic: news }]
timeline: [${timeline}]
`)
  const result = await runPlan({ ...plan, seed })
  if (!result.ok) throw new Error(`the run failed: ${result.violations[0]?.text}`)
  return result.timeline.recording
}

/** Returns the peer that passed the last record before the kill to the most friends. */
function busiestIn({ batches, peers }: Recording): string | undefined {
  const { tree } = spreadOf(batches.findLast(({ at }) => at < killMs - 200) as RecordedBatch, peers)
  return tree.slice(1).sort((a, b) => b.children.length - a.children.length)[0]?.peer
}

const victim = busiestIn(await record(''))
const recording = await record(`{ at: ${killMs}ms, for: ${endMs - killMs}ms, kill: ${victim} }`)
// The picture ends before the killed peer comes back and catches up.
for (const batch of recording.batches)
  batch.copies = packed(copiesOf(batch).filter(({ afterMs }) => batch.at + afterMs < endMs))
const [journey] = journeysOf(recording).sort((a, b) => detoursOf(b) - detoursOf(a))
if (journey === undefined || detoursOf(journey) === 0) throw new Error('no record took a detour: try another seed')

// An image cannot know the colours of its page, so it brings its own ground.
const style = `background:${colors.ground};border-radius:12px;font-family:system-ui,sans-serif`
const svg = drawJourney(journey, recording.peers)
  .source.replace('<svg', `<svg xmlns="http://www.w3.org/2000/svg" width="760" style="${style}"`)
  .replace(/light-dark\(#\w+,(#\w+)\)/g, '$1')
  .replaceAll('<animate ', '<animate repeatCount="indefinite" ')
writeFileSync(new URL('../../docs/spread.svg', import.meta.url), `${svg}\n`)
