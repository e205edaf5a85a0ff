import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { CLUSTER_OPTIONS } from '../../src/base/options/cluster-options.ts'
import { NODE_OPTIONS } from '../../src/compose/node-options.ts'

const textOf = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')

/** The options in the table whose first column has this header. */
function documentedOptions(header: string): string[] {
  const [, table = ''] = textOf('docs/reference/library.md').split(`| ${header} | meaning |\n`)
  const [rows = ''] = table.split('\n\n')
  return rows.split('\n').flatMap((row) => {
    const [, names = ''] = row.split('|')
    return [...names.matchAll(/`(\w+)`/g)].map(([, name = '']) => name)
  })
}

test('the reference lists every option of a node, and no other', () => {
  expect(documentedOptions('option').sort()).toEqual(Object.keys(NODE_OPTIONS).sort())
})

test('the reference lists every option of a cluster, and no other', () => {
  expect(documentedOptions('option of `cluster`').sort()).toEqual(
    Object.keys(CLUSTER_OPTIONS).sort(),
  )
})
