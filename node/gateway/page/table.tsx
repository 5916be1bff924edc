/** The table that all views use. On a narrow screen, the stylesheet turns each row into a block. */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { place, setQuery } from './address.ts'
import { count } from './text.ts'

/** The rows shown at first. A button below the table shows as many more. */
const rowsMax = 200

export interface Column<T> {
  head: string
  /**
   * Returns the value by which this column sorts the rows. If `cell` is omitted, the column also displays this value.
   * Numbers are right-aligned.
   */
  by?(row: T): number | string | undefined
  cell?(row: T): ComponentChildren
}

interface TableProps<T> {
  label: string
  rows: readonly T[]
  keyOf(row: T): string | number
  columns: Column<NoInfer<T>>[]
  /**
   * Marks the main table of a view. The user can sort this table, and its sort order and search text are kept in the
   * URL.
   */
  isMain?: boolean
  /** Returns a row's searchable text. If this function is omitted, the table has no search box. */
  textOf?: ((row: T) => string) | undefined
  /** Returns the content to show below a row. */
  details?(row: T): ComponentChildren
  /** Set if the caller loads the rows page by page. */
  showsAll?: boolean
}

export function Table<T>({ label, rows, keyOf, columns, isMain = false, textOf, details, showsAll }: TableProps<T>) {
  const [pages, setPages] = useState(1)
  const limit = showsAll ? rows.length : pages * rowsMax
  const { query } = place.value
  const [, flipped, sorted] = /^(-?)(.*)$/.exec((isMain && query.get('sort')) || '') ?? []
  const by = columns.find(({ head }) => head === sorted)?.by
  const wanted = textOf === undefined ? rows : rows.filter((row) => isSearchedFor(textOf(row)))
  const shown = by === undefined ? wanted : [...wanted].sort((a, b) => compare(by(a), by(b)) * (flipped ? -1 : 1))
  const numeric = columns.filter((column) => column.by && rows.every((row) => typeof column.by?.(row) !== 'string'))
  const isNumber = (column: Column<T>) => numeric.includes(column)
  return (
    <>
      {textOf !== undefined && (
        <input
          class="find"
          type="search"
          aria-label={`Search ${label.toLowerCase()}`}
          placeholder="Search"
          value={query.get('find') ?? ''}
          onInput={(event) => setQuery({ find: event.currentTarget.value })}
        />
      )}
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th
                scope="col"
                key={column.head}
                class={isNumber(column) ? 'number' : ''}
                aria-sort={
                  column.head !== sorted ? undefined : isNumber(column) === !flipped ? 'descending' : 'ascending'
                }
              >
                {isMain && column.by ? (
                  <button
                    type="button"
                    onClick={() => setQuery({ sort: column.head === sorted && !flipped ? `-${sorted}` : column.head })}
                  >
                    {column.head}
                  </button>
                ) : (
                  column.head || <span class="hidden">Actions</span>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.slice(0, limit).map((row) => {
            const below = details?.(row)
            return [
              <tr key={keyOf(row)}>
                {columns.map((column, at) => {
                  const value = column.cell === undefined ? known(column.by?.(row)) : column.cell(row)
                  const kind = isNumber(column) ? 'number' : ''
                  return at === 0 ? (
                    <th scope="row" key={column.head} class={kind}>
                      {value}
                    </th>
                  ) : (
                    <td key={column.head} class={value === '–' ? `${kind} nothing` : kind} data-head={column.head}>
                      {value}
                    </td>
                  )
                })}
              </tr>,
              below !== undefined && (
                <tr key={`${keyOf(row)} more`} class="below">
                  <td colSpan={columns.length}>{below}</td>
                </tr>
              ),
            ]
          })}
        </tbody>
      </table>
      {shown.length === 0 && rows.length > 0 && <p class="soft">Nothing matches the search.</p>}
      {shown.length > limit && (
        <p class="soft">
          Showing {count(limit)} of {count(shown.length)}.{' '}
          <button type="button" onClick={() => setPages(pages + 1)}>
            Show more
          </button>
        </p>
      )}
    </>
  )
}

/** Whether the text matches the search box of the current view. */
export function isSearchedFor(text: string): boolean {
  return text.toLowerCase().includes((place.value.query.get('find') ?? '').toLowerCase())
}

/** Sorts names in ascending order and numbers in descending order. */
function compare(one: number | string | undefined, other: number | string | undefined): number {
  if (typeof one === 'string') return one < String(other) ? -1 : 1
  return Number(other ?? -1) - Number(one ?? -1)
}

export function known(value: number | string | undefined): string {
  return value === undefined ? '–' : typeof value === 'number' ? count(value) : value
}
