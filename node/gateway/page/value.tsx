/** Shows, copies and saves a stored value, byte for byte. */
import { useState } from 'preact/hooks'
import { rawOf, useDecoded } from './decoded.ts'
import { Failure, Loading } from './parts.tsx'
import type { ListedRecord } from './records.tsx'
import { say, useLoaded } from './state.ts'
import { bytes, cut, indented, messageOf } from './text.ts'

type Stored = Omit<ListedRecord, 'offset' | 'time' | 'key'>

const shortChars = 200

export function ShortValue({ value, encoding, decoded, isTombstone }: Stored) {
  if (value === '') return <span class="soft">{isTombstone ? 'tombstone' : 'empty'}</span>
  return <code>{cut(decoded ?? (encoding === 'text' ? value : `(base64) ${value}`), shortChars)}</code>
}

/** `source` is the stored name of the topic, queue or log whose schemas decode the value. */
export function Value({ source, record }: { source: string; record: Stored }) {
  const isCut = rawOf(record).length < record.bytes
  const { value: whole, failure } = useLoaded(record.id, async () => (isCut ? record.loadWhole?.() : undefined))
  if (!isCut) return <WholeValue source={source} stored={record} />
  if (whole !== undefined) return <WholeValue source={source} stored={{ ...record, ...whole }} />
  return failure === '' ? <Loading /> : <Failure text={failure} />
}

function WholeValue({ source, stored }: { source: string; stored: Stored }) {
  const [{ value, encoding, decoded, isTombstone }] = useDecoded(source, [stored]) as [Stored]
  const [isIndented, setIndented] = useState(false)
  if (value === '') return <p class="soft">{isTombstone ? 'This tombstone deletes its key.' : 'The value is empty.'}</p>
  const isText = encoding === 'text'
  const isJson = isText && /^\s*[{[]/.test(value)
  return (
    <>
      {decoded !== undefined && (
        <>
          <p class="soft">As its schema decodes it:</p>
          <pre class="decoded">{indented(decoded) ?? decoded}</pre>
        </>
      )}
      <p class="soft">
        {bytes(stored.bytes)}
        {isText ? ' of text' : ', shown as base64'}
      </p>
      <pre class="value">{(isIndented && indented(value)) || value}</pre>
      <div class="actions">
        <button type="button" onClick={() => copy(value, isText)}>
          {isText ? 'Copy the value' : 'Copy as base64'}
        </button>
        <button type="button" onClick={() => download('value.bin', rawOf(stored))}>
          Save as a file
        </button>
        {isJson && (
          <button type="button" aria-pressed={isIndented} onClick={() => setIndented(!isIndented)}>
            Indent
          </button>
        )}
      </div>
    </>
  )
}

export async function copy(text: string, isText = true): Promise<void> {
  try {
    await navigator.clipboard.writeText(text)
    say(isText ? 'Copied.' : 'Copied as base64.')
  } catch (error) {
    say(`The browser has refused to copy: ${messageOf(error)}`)
  }
}

export function download(name: string, content: BlobPart): void {
  const link = Object.assign(document.createElement('a'), {
    download: name,
    href: URL.createObjectURL(new Blob([content])),
  })
  link.click()
  URL.revokeObjectURL(link.href)
}
