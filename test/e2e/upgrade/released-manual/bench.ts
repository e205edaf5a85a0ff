import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { WEIR_COMMAND, withoutOptions } from '../../../../bench/harness/weir-process.ts'
import { sendJson, unlessShed } from '../../../support/http/json-requests.ts'
import type { RealNode } from '../../../support/processes/real-node.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'
import { type Block, selects } from './coverage.ts'

/** The rules that the examples of the reference name. No token of `per-user` returns during the tests. */
export const RULES = `version: 1
rules:
  - { name: per-user, limits: [{ rate: 3/d }], limits_from_request: true }
  - { name: login, match: { path: /login }, key: '{ip}', limits: [{ rate: 5/10s }] }
  - { name: api, limits: [{ rate: 5/s }, { rate: 1000/month }] }
  - { name: exports, limits: [{ rate: 3/h }] }
  - { name: requests, limits: [{ rate: 10/d }] }
  - { name: tokens, limits: [{ rate: 10000/d }] }
`

/** What one example runs with: a node of this build with `RULES`, its command, and an empty folder. */
export class Bench {
  readonly files = folderOfTest()
  readonly node: RealNode
  readonly #released: readonly Block[]

  constructor(node: RealNode, released: readonly Block[]) {
    this.node = node
    this.#released = released
  }

  /** Another example of the previous manual. */
  block(page: string, language: string, text: string): string {
    const found = this.#released.find((block) => selects({ page, language, text }, block))
    return found?.code ?? expect.unreachable(`${page} has no block with "${text}"`)
  }

  /** Runs lines in a shell, in which `weir` gets the further flags. Rejects with their output if one fails. */
  async shell(lines: string, flags = ''): Promise<string> {
    const script = `weir() { "${process.execPath}" "${WEIR_COMMAND}" "$@" ${flags}; }
      ${lines.replaceAll('localhost:8080', new URL(this.node.url).host)}`
    const options = { cwd: this.files.folder, env: withoutOptions(process.env) }
    const { stdout } = await promisify(execFile)('sh', ['-ec', script], options).catch((error) => {
      throw new Error(`${lines} fails:\n${error.stdout}${error.stderr}`)
    })
    return stdout
  }

  /** Returns the answer of the node. Rejects unless its status is one of success. */
  async post(path: string, body: string): Promise<Record<string, unknown>> {
    const origin = path.startsWith('/api/') ? this.node.admin : this.node.url
    const response = await unlessShed(() => sendJson(origin + path, JSON.parse(body)))
    const text = await response.text()
    expect(response.ok, text).toBe(true)
    return JSON.parse(text)
  }
}
