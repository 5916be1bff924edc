import type { Command } from 'commander'

/** Puts the command first: `grapevine --data DIR queue list` means `grapevine queue list --data DIR`. */
export function commandFirst(program: Command, args: readonly string[]): string[] {
  const commands = program.commands.flatMap((command) => [command, ...command.commands])
  const options = commands.flatMap((command) => command.options)
  let start = 0
  while (args[start]?.startsWith('-')) {
    const [name = '', value] = (args[start] as string).split('=', 2)
    const option = options.find(({ long, short }) => name === long || name === short)
    if (option === undefined) return [...args]
    start += option.required && value === undefined ? 2 : 1
  }
  const command = program.commands.find((each) => each.name() === args[start])
  if (command === undefined) return [...args]
  const isDeeper = command.commands.some((each) => each.name() === args[start + 1])
  const end = start + (isDeeper ? 2 : 1)
  return [...args.slice(start, end), ...args.slice(0, start), ...args.slice(end)]
}
