/** Writes all scenes to a cluster, and reads them from it. */
import { withEveryFeature } from '../e58665c8/uses.ts'
import { otherScenes, userScene } from './others.ts'
import { queueScenes } from './queues.ts'
import { readerScenes } from './readers.ts'
import type { Scene } from './scene.ts'

const scenes: Record<string, Scene> = { ...queueScenes, ...readerScenes, ...otherScenes }
export const archiveNames = ['one', 'two', 'three']

/** Takes the step of all scenes at once. Rejects with the name and the error of each scene that failed. */
async function play(step: keyof Scene, stage, notes: object, withinMs: number): Promise<void> {
  const failures: string[] = []
  const unfinished = new Set(Object.keys(scenes))
  const playing = Object.entries(scenes).map(async ([name, scene]) => {
    notes[name] ??= {}
    await scene[step]?.({ ...stage, notes: notes[name] }).catch((error) => {
      failures.push(`${name}: ${error.message}\n${error.details ?? error.stack}`)
    })
    unfinished.delete(name)
  })
  const late = Promise.withResolvers<void>()
  const timer = setTimeout(late.resolve, withinMs)
  await Promise.race([Promise.all(playing), late.promise])
  clearTimeout(timer)
  failures.push(...Array.from(unfinished, (name) => `${name}: has not ended`))
  if (failures.length > 0) throw new Error(`the step ${step} failed\n${failures.join('\n')}`)
}

/** Returns the notes for `readAll`. The caller must then kill the peers. */
export async function writeAll(stage): Promise<object> {
  const notes = {}
  await withEveryFeature('write', stage.checkout, stage.peer)
  await play('write', stage, notes, 300_000)
  await userScene.write(stage)
  await play('hold', stage, notes, 25_000)
  return notes
}

/** Returns what the clients of every protocol find. */
export async function readAll(stage, notes: object, withinMs: number): Promise<string[]> {
  await userScene.read(stage)
  await play('read', stage, notes, withinMs)
  return withEveryFeature('read', stage.checkout, stage.peer)
}
