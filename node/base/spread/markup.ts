/** Builds SVG and HTML. Every string is escaped, so that names and topics stay text. */

export interface Markup {
  source: string
}

export type Content = Markup | string | false | undefined | readonly Content[]
export type Attributes = Readonly<Record<string, string | number | undefined>>

export function tag(name: string, attributes: Attributes = {}, ...content: Content[]): Markup {
  const pairs = Object.entries(attributes).map(([key, value]) => {
    if (value === undefined) return ''
    return ` ${key}="${typeof value === 'number' ? Number(value.toFixed(2)) : escaped(value)}"`
  })
  return { source: `<${name}${pairs.join('')}>${sourceOf(content)}</${name}>` }
}

export function sourceOf(content: Content): string {
  if (!content) return ''
  if (typeof content === 'string') return escaped(content)
  return 'source' in content ? content.source : content.map(sourceOf).join('')
}

function escaped(text: string): string {
  return text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`)
}
