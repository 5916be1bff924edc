/** Processes, as the chaos runs of the simulator have them. */
import { Neighbourhood as Processes, type Tools } from '../../sim/real/chaos/neighbourhood.ts'
import { packaged } from './package.ts'

export * from '../../sim/real/chaos/neighbourhood.ts'

/** The script of the command. */
export const main = packaged('cli/main')

export class Neighbourhood extends Processes {
  constructor(tools: Tools) {
    super(tools, main)
  }
}

/** What was killed in the middle of a line has not shown that line. */
export function linesOf(output: string | Buffer): string[] {
  return output.toString().split('\n').slice(0, -1)
}
