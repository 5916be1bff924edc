/** Processes, as the chaos runs of the simulator have them. */
export * from '../../sim/real/chaos/neighbourhood.ts'
export { commandScript as main } from '../../sim/real/command.ts'

/** What was killed in the middle of a line has not shown that line. */
export function linesOf(output: string | Buffer): string[] {
  return output.toString().split('\n').slice(0, -1)
}
