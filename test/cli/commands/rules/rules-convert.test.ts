import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

const CONFIG = `
domain: shop
descriptors:
  - key: user
    rate_limit: { unit: minute, requests_per_unit: 2 }
  - key: user
    value: vip
    rate_limit: { unit: minute, requests_per_unit: 5, replaces: [{ name: other }] }
`
const REQUESTS = `
requests:
  - { domain: shop, descriptor: { user: ann }, times: 2, expect: allow }
  - { domain: shop, descriptor: { user: ann }, expect: deny }
  - { domain: shop, descriptor: { user: vip }, times: 5, expect: allow }
`

const { folder, write } = temporaryFolder()
const limits = join(folder, 'limits')
write('limits/shop.yaml', CONFIG)
const requests = write('requests.yaml', REQUESTS)

async function weir(...args: string[]) {
  const terminal = new RecordedTerminal()
  const exit = await run(args, terminal)
  return { exit, file: terminal.file, errors: terminal.errors.join('\n') }
}

describe('weir rules convert', () => {
  it('prints a rules file that decides the same as the folder', async () => {
    const converted = await weir('rules', 'convert', limits)
    expect(converted).toMatchObject({
      exit: 'ok',
      errors: 'warning: domain shop: rules replace no others, so these limits always apply: other',
    })
    const rules = write('rules.yaml', converted.file)
    expect(await weir('rules', 'check', '--strict', rules)).toMatchObject({ exit: 'ok' })
    for (const file of [rules, limits]) {
      expect(await weir('rules', 'test', file, requests)).toMatchObject({ exit: 'ok' })
    }
  })

  it('lists the errors of a configuration', async () => {
    const file = write(
      'wrong.yaml',
      'domain: shop\ndescriptors: [{ key: k, rate_limit: { unit: hour } }]\n',
    )
    expect(await weir('rules', 'convert', file)).toMatchObject({
      exit: 'configuration',
      errors: expect.stringContaining(`${file}:2:37 missing property "requests_per_unit"`),
    })
  })
})
