/** Encodes the values of AMQP 1.0. */
import { ByteWriter } from '../kit/bytes.ts'
import { type Descriptor, symbol, type Value } from './values.ts'

/** The codes of the variable-size types, with a size of one byte. The code with a size of four bytes is 0x10 higher. */
export const shortCodes = { binary: 0xa0, string: 0xa1, symbol: 0xa3 } as const

const scratch = Buffer.alloc(8)

export function bytesOf(...values: Value[]): Buffer {
  const to = new ByteWriter()
  for (const value of values) writeValue(to, value)
  return to.take()
}

export function symbolArray(names: readonly string[]): Value {
  return textArray(names, shortCodes.symbol, names.map(symbol))
}

export function stringArray(texts: readonly string[]): Value {
  return textArray(texts, shortCodes.string, texts)
}

function textArray(names: readonly string[], shortCode: number, value: readonly Value[]): Value {
  const to = new ByteWriter()
  to.octet(0xf0)
  to.sized(() => {
    to.long(names.length)
    to.octet(shortCode + 0x10)
    for (const name of names) to.longstr(Buffer.from(name))
  })
  return { type: 'array', value, encoded: to.take() }
}

export function writeDescriptor(to: ByteWriter, descriptor: Descriptor): void {
  to.octet(0)
  writeValue(to, typeof descriptor === 'string' ? symbol(descriptor) : { type: 'ulong', value: BigInt(descriptor) })
}

/** Writes the code and the size of a variable-size value. Its bytes must follow. */
export function writeSize(to: ByteWriter, shortCode: number, size: number): void {
  to.octet(size <= 0xff ? shortCode : shortCode + 0x10)
  if (size <= 0xff) to.octet(size)
  else to.long(size)
}

export function writeValue(to: ByteWriter, each: Value): void {
  if (each === null) to.octet(0x40)
  else if (typeof each === 'boolean') to.octet(each ? 0x41 : 0x42)
  else if (typeof each === 'string') writeSized(to, shortCodes.string, Buffer.from(each))
  else if (each.type === 'symbol') writeSized(to, shortCodes.symbol, Buffer.from(each.value))
  else if (each.type === 'binary') writeSized(to, shortCodes.binary, each.value)
  else if (each.type === 'uuid') writeFixed(to, 0x98, each.value)
  else if (each.type === 'decimal') writeFixed(to, 0x54 + 0x10 * Math.log2(each.value.length), each.value)
  else if (each.type === 'array') to.raw(each.encoded)
  else if (each.type === 'list') writeCompound(to, 0xd0, each.value)
  else if (each.type === 'map') writeCompound(to, 0xd1, each.value.flat())
  else if (each.type === 'described') {
    writeDescriptor(to, each.descriptor)
    writeValue(to, each.value)
  } else writeNumber(to, each.type, each.value as number | bigint)
}

function writeSized(to: ByteWriter, shortCode: number, bytes: Uint8Array): void {
  writeSize(to, shortCode, bytes.length)
  to.raw(bytes)
}

function writeFixed(to: ByteWriter, code: number, bytes: Uint8Array): void {
  to.octet(code)
  to.raw(bytes)
}

function writeCompound(to: ByteWriter, code: number, values: readonly Value[]): void {
  to.octet(code)
  to.sized(() => {
    to.long(values.length)
    for (const value of values) writeValue(to, value)
  })
}

const numberCodes: Readonly<Record<string, number>> = {
  ubyte: 0x50,
  byte: 0x51,
  ushort: 0x60,
  short: 0x61,
  uint: 0x70,
  int: 0x71,
  float: 0x72,
  char: 0x73,
  ulong: 0x80,
  long: 0x81,
  double: 0x82,
  timestamp: 0x83,
}

function writeNumber(to: ByteWriter, type: string, value: number | bigint): void {
  const isSmall = (type === 'uint' || type === 'ulong') && value <= 0xff
  const code = isSmall ? (type === 'uint' ? 0x52 : 0x53) : (numberCodes[type] as number)
  to.octet(code)
  if (code < 0x60) to.octet(Number(value) & 0xff)
  else if (typeof value === 'bigint') to.raw(scratch.subarray(0, scratch.writeBigUInt64BE(BigInt.asUintN(64, value))))
  else if (type === 'float') to.raw(scratch.subarray(0, scratch.writeFloatBE(value)))
  else if (type === 'double') to.raw(scratch.subarray(0, scratch.writeDoubleBE(value)))
  else if (code < 0x70) to.short(value & 0xffff)
  else to.long(value >>> 0)
}
