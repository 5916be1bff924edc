export function whole(value: number): string {
  return Math.round(value).toLocaleString('en')
}

export function many(count: number, one: string, several = `${one}s`): string {
  return `${whole(count)} ${count === 1 ? one : several}`
}

export function few(names: readonly string[]): string {
  return names.length > 4 ? `${names.slice(0, 3).join(' ')} and ${names.length - 3} more` : names.join(' ')
}

/** Formats a time in the run: `12.5 s`, or `2:05:00` after ten minutes. */
export function clockText(ms: number, digits = 1): string {
  if (ms < 600_000) return `${(ms / 1_000).toFixed(digits)} s`
  return `${Math.floor(ms / 3_600_000)}${new Date(ms).toISOString().slice(13, 19)}`
}
