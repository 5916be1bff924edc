/** Writes the commands that users paste into a shell. Clients choose many of the names in them. */

/** Quotes a text, so that a shell reads it as one argument. */
export function shellWord(text: string): string {
  if (/^[\w./:-][\w./:@,-]*$/.test(text)) return text
  // No quoting of these characters is safe in both cmd and PowerShell.
  if (process.platform === 'win32') return /["“”„%$!`\p{Cc}]/u.test(text) ? 'NAME' : `"${text}"`
  // Messages put a command between backticks, and terminals act on control characters.
  const printed = (found: string) => Array.from(Buffer.from(found), (byte) => `\\${byte.toString(8)}`).join('')
  const quoted = text.replace(/['\\]/g, "'\\$&'")
  return `'${quoted.replace(/(?:`|[^\P{Cc}\n])+/gu, (found) => `'"$(printf '${printed(found)}')"'`)}'`
}

/** Returns `grapevine VERB NAMES OPTIONS` in backticks. A name that looks like an option stays a name. */
export function commandText(verb: string, names: readonly string[], ...options: string[]): string {
  const words = names.some((name) => name.startsWith('-')) ? [...options, '--', ...names] : [...names, ...options]
  return `\`grapevine ${verb} ${words.map(shellWord).join(' ')}\``
}
