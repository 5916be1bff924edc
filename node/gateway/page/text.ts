const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']

export function bytes(count: number): string {
  let [value, unit] = [count, 0]
  while (value >= 1_024 && unit < units.length - 1) [value, unit] = [value / 1_024, unit + 1]
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`
}

export function count(value: number): string {
  return Math.round(value).toLocaleString('en')
}

/** Formats a number with a noun in singular or plural, such as `1 record` or `2 records`. */
export function many(value: number, one: string, several = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : several}`
}

/** Returns `2 records`, or `all records` if this peer does not know the number. */
export function allOf(value: number | undefined, what: string): string {
  return value === undefined ? `all ${what}s` : many(value, what)
}

/** Formats a rate, with one decimal place if it is small: `0.4`, `12`, `1,200`. */
export function rate(value: number): string {
  return value >= 0.05 && value < 10 ? value.toFixed(1) : count(value)
}

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000))
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))} ms`
  if (seconds < 60) return `${seconds} s`
  const [minutes, hours, days] = [60, 3_600, 86_400].map((unit) => Math.floor(seconds / unit)) as [
    number,
    number,
    number,
  ]
  if (hours === 0) return `${minutes} min`
  if (days === 0) return `${hours} h${minutes % 60 === 0 ? '' : ` ${minutes % 60} min`}`
  return `${days} d${hours % 24 === 0 ? '' : ` ${hours % 24} h`}`
}

/** Formats a duration without rounding, such as `1 min 30 s`. Use this instead of `duration` to show a setting. */
export function exactDuration(ms: number): string {
  const sizes = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000, ms: 1 }
  const parts: string[] = []
  let rest = ms
  for (const [unit, size] of Object.entries(sizes)) {
    if (rest >= size) parts.push(`${Math.floor(rest / size)} ${unit}`)
    rest %= size
  }
  return parts.join(' ') || '0 s'
}

/** Adds up the values that are known. */
export function sum(values: readonly (number | undefined)[]): number {
  return values.reduce<number>((total, value) => total + (value ?? 0), 0)
}

/** Formats a time, and adds the date unless it is today. */
export function when(time: number): string {
  const at = new Date(time)
  const clock = at.toLocaleTimeString('en-GB')
  if (at.toDateString() === new Date().toDateString()) return clock
  return `${at.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', year: 'numeric' })}, ${clock}`
}

/** Returns the last six characters of a peer id. The beginning is of no use, because all ids start with `12D3KooW`. */
export function shortId(id: string): string {
  return id.slice(-6)
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

export function ms(value: number | undefined): string {
  if (value !== undefined && value < 1) return '< 1 ms'
  return value === undefined ? '–' : `${value < 10 ? value.toFixed(1) : Math.round(value)} ms`
}

export function cut(text: string, chars: number): string {
  return text.length > chars ? `${text.slice(0, chars)}…` : text
}

/** Indents JSON without parsing its numbers, which would round them. Returns undefined for other text. */
export function indented(text: string): string | undefined {
  try {
    JSON.parse(text)
  } catch {
    // The text is not JSON.
    return undefined
  }
  let depth = 0
  const newLine = (step: number) => {
    depth += step
    return `\n${'  '.repeat(Math.min(depth, 40))}`
  }
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|\s+/g, (token) => {
    if (token === '{' || token === '[') return token + newLine(1)
    if (token === '}' || token === ']') return newLine(-1) + token
    if (token === ',') return token + newLine(0)
    return token === ':' ? ': ' : token.trim()
  })
}
