import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'

const REPOSITORY = resolve(import.meta.dirname, '../../..')

/** What each program has. `say` and `hear` exchange lines of JSON with the test. */
const PRELUDE = `
  import { once } from 'node:events'
  import * as fs from 'node:fs'
  import * as net from 'node:net'
  import { setTimeout as after } from 'node:timers/promises'
  const say = (value) => console.log(JSON.stringify(value))
  const hear = async () => JSON.parse((await once(process.stdin, 'data'))[0])
  const until = async (holds) => {
    while (!(await holds())) await after(10)
  }
  const rules = [
    { name: 'quota', limits: [{ rate: '100000/month' }] },
    { name: 'api', limits: [{ rate: '100/m' }], overshoot: '25%' },
  ]
  const start = async (cluster, options) => {
    const { createNode } = await import('weir')
    return createNode({ rules, ...options, cluster: { listen: ['127.0.0.1:0'], ...cluster } })
  }
`

/** Runs an application as a process of its own. `prefix`: the command that starts Node. */
export function runProgram(program: string, prefix: readonly string[] = []) {
  const words = [...prefix, process.execPath, '--input-type=module', '--eval', PRELUDE + program]
  const child = spawn(words[0] as string, words.slice(1), { cwd: REPOSITORY })
  onTestFinished(() => void child.kill('SIGKILL'))
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const ended = Promise.all([once(child, 'exit'), text(child.stderr)]).then(([[code], stderr]) => ({
    code,
    stderr,
  }))
  return {
    child,
    ended,
    tell: (value: unknown) => void child.stdin.write(JSON.stringify(value)),
    async hear<Value>(): Promise<Value> {
      const { done, value } = await lines.next()
      if (done) throw new Error(`the program has ended: ${(await ended).stderr}`)
      return JSON.parse(value)
    },
  }
}
