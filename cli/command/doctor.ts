import type { Command } from 'commander'
import type { Finding } from '../../node/base/diagnosis/diagnosis.ts'
import { diagnose } from '../doctor/diagnose.ts'
import { examine, type Target } from '../doctor/examine.ts'
import { duration } from '../options/argument.ts'
import { cellOf, paint, write, writeJson } from '../output.ts'

export function addDoctor(program: Command): void {
  program
    .command('doctor')
    .description(
      'Check the peer and its cluster, and suggest a fix for each problem. Exits with 1 if something is failing.',
    )
    .option('--data <dir>', 'the data directory of the peer')
    .option(
      '--api <host:port>',
      'the address of the local API of the peer. The token is read from GRAPEVINE_TOKEN or the data directory',
    )
    .option('--stuck-after <duration>', 'report a backlog whose oldest message has this age (default: 1m)', duration)
    .option('--json', 'print the findings as JSON')
    .action(doctor)
}

async function doctor({
  json,
  stuckAfter,
  ...target
}: Target & { json?: boolean; stuckAfter?: number }): Promise<void> {
  const findings = diagnose({ ...(await examine(target)), stuckMs: stuckAfter })
  if (json) await writeJson(findings)
  else if (findings.length === 0) await write(`${paint('green', 'Nothing is wrong.')}\n`)
  else for (const finding of findings) await write(textOf(finding))
  if (findings.some(({ severity }) => severity === 'wrong')) process.exitCode = 1
}

function textOf({ severity, says, advice }: Finding): string {
  return `${severity === 'wrong' ? paint('red', 'wrong') : paint('yellow', 'risk ')}  ${cellOf(says)}\n       ${cellOf(advice)}\n`
}
