import { expect, expectTypeOf, test } from 'vitest'
import { OPTION_PATHS } from '../../src/compose/embedded/read-options.ts'
import type { OptionName } from '../../src/compose/options/option-table.ts'
import type { ClusterOptions, NodeOptions } from '../../src/index.ts'
import { readRepositoryFile } from '../deploy/read-file.ts'
import { examplesOf, inlineCodeOf } from '../support/manual/page-examples.ts'

test('the reference names each option of createNode that a server lacks, or has in another place', () => {
  const ofServer = inlineCodeOf('docs/reference/options.md')
  const ofLibrary = inlineCodeOf('docs/reference/library.md')
  const isDocumented = (path: string) =>
    ofLibrary.includes(path) || ofServer.includes(path.replace(/^cluster\.(?!name|listen)/, ''))
  expect(OPTION_PATHS.filter((path) => !isDocumented(path))).toEqual([])
})

test('the files for Next.js are those of its test', () => {
  const withoutComments = (code: string) => code.replace(/^ *\/\/.*\n/gm, '')
  const tested = ['instrumentation.js', 'hand-over.js'].map((name) =>
    readRepositoryFile(`test/applications/nextjs-node/${name}`),
  )
  expect(examplesOf('docs/reference/library.md', 'js').map(withoutComments)).toEqual(
    tested.map(withoutComments),
  )
})

test('the types have all options of a server', () => {
  type Elsewhere = 'workers' | 'clusterName' | 'peerListen' | 'tlsCert' | 'tlsKey' | 'tlsClientCa'
  expectTypeOf<
    Exclude<OptionName, keyof NodeOptions | keyof ClusterOptions>
  >().toEqualTypeOf<Elsewhere>()
})
