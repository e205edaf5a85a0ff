import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { importLimits } from '../../../../src/control/managed/imports/limit-import.ts'
import type { ManagedLimits } from '../../../../src/control/managed/managed-limits.ts'
import type { RuleAnswer } from '../../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../../support/in-process/memory-node.ts'
import { fileOf, lastOf, linesOf } from '../../../support/limits/limit-imports.ts'
import { memoryLimits } from '../../../support/limits/memory-limits.ts'
import { openStoredLimits } from '../../../support/limits/stored-limits.ts'

function fileWith(...rates: readonly string[]) {
  return fileOf(...linesOf(rates.map((rate) => ({ rule: 'api', key: 'acme', limits: [{ rate }] }))))
}

function importFile(limits: ManagedLimits, file: AsyncIterable<Buffer>) {
  return lastOf(importLimits(limits, file, { author: 'ops' }))
}

function importInto(limits: ManagedLimits, ...rates: readonly string[]) {
  return importFile(limits, fileWith(...rates))
}

/** The last line comes when the first one is stored, and the second is on its way. */
async function* slowFile(rates: readonly string[], isFirstStored: () => boolean) {
  yield* fileWith(...rates.slice(0, 2))
  while (!isFirstStored()) await nextTurn()
  yield* fileWith(...rates.slice(2))
}

test('the last of several lines about a key counts, also if the import is repeated', async () => {
  const { limits, store, cluster, close } = await openStoredLimits()
  for (let run = 0; run < 2; run++) {
    await importInto(limits, '1/m', '2/m')
    expect([...store.list()].map(({ value }) => value)).toEqual([expect.stringContaining('2/m')])
    cluster.advance(60_000)
  }
  expect(await importInto(limits, '3/m')).toMatchObject({ stored: 1, unchanged: 0 })
  expect(await importInto(limits, '3/m')).toMatchObject({ stored: 0, unchanged: 1 })

  const values = () => [...store.list()].map(({ value }) => value).join()
  await importFile(
    limits,
    slowFile(['4/m', '5/m', '4/m'], () => values().includes('4/m')),
  )
  expect(values()).toMatch('4/m')
  await close()
})

test('an import that the disk interrupts says what is stored', async () => {
  const { limits, store, close } = await openStoredLimits()
  let closing: Promise<void> | undefined
  store.subscribe(() => {
    closing ??= store.close()
  })
  const lines = Array.from({ length: 1_000 }, (_, index) => {
    return `${JSON.stringify({ rule: 'api', key: `key-${index}`, limits: 'unlimited' })}\n`
  })
  const events: unknown[] = []
  const importing = async () => {
    const file = fileOf(lines.join(''))
    for await (const event of importLimits(limits, file, { author: 'ops' })) events.push(event)
  }
  await expect(importing()).rejects.toMatchObject({ code: 'not_stored' })
  expect(store.size).toBeGreaterThan(0)
  expect(store.size).toBeLessThan(lines.length)
  await closing
  expect(events.at(-1)).toMatchObject({ lines: store.size, stored: store.size })
  await close()
})

test('the last line about a key counts, whatever the notations and reasons are', async () => {
  const node = new MemoryNode(
    parseRulesValue([{ name: 'shops', key: '{host}', limits: [{ rate: '5/m' }] }]),
  )
  const limits = memoryLimits(node)
  const lines = [
    { key: 'a.example', limits: [{ rate: '10/m' }], reason: 'x' },
    { key: 'Shop.Example', limits: [{ rate: '50/m' }], reason: 'y' },
    { key: 'shop.example', limits: [{ rate: '60/m' }], reason: 'x' },
  ].map((line) => `${JSON.stringify({ rule: 'shops', ...line })}\n`)
  await importFile(limits, fileOf(lines.join('')))
  const { limit } = node.check({ rule: 'shops', key: 'shop.example', cost: 0 }) as RuleAnswer
  expect(limit).toBe(60)
  limits.stop()
})
