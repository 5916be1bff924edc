/** Converts an export of definitions from format 1, which chose engines and had its own defaults for queues. */

type Fields = Record<string, unknown>

export function upgradedExport(given: Fields): Fields {
  if (given.format !== 1) return given
  const each = (list: unknown, convert: (fields: Fields) => Fields): unknown =>
    Array.isArray(list) ? list.map((fields) => convert(Object(fields))) : (list ?? null)
  return {
    ...given,
    format: 2,
    namespaces: each(given.namespaces, ({ queueEngine: _, ...rest }) => rest),
    queues: each(given.queues, ({ engine: _, quorum: __, ...rest }) => ({ maxReceives: 0, keepPlace: true, ...rest })),
  }
}
