import { type ChildProcess, spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import type { DevAnnouncement } from '../../../src/cli/dev/output.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { readRepositoryFile } from '../../deploy/read-file.ts'
import { codeBlocks } from '../../guards/example-rules.ts'
import { PATIENCE_MS } from '../patience.ts'
import { inspectionOf } from '../processes/real-cluster.ts'
import { stopProcess, within } from '../processes/real-node.ts'
import { runInShell } from './first-steps.ts'

// Reads the examples of the manual, and runs those for new users with free ports in place of the fixed
// ones. test/guards/example-rules.ts says how calls of `example` and `examplesOf` must be written.

export type DevNode = DevAnnouncement['nodes'][number]

/** The code blocks of a language in a page. The caller runs all of them. */
export function examplesOf(path: string, language: string): string[] {
  return codeBlocks(readRepositoryFile(path))
    .filter((block) => block.language === language)
    .map(({ code }) => code)
}

/** The only code block of a language in a page that contains the text. */
export function example(path: string, language: string, text = ''): string {
  const [code, ...others] = examplesOf(path, language).filter((it) => it.includes(text))
  if (code !== undefined && others.length === 0) return code
  throw new Error(`${path} needs exactly one block of ${language} with "${text}"`)
}

/** The first line of a block that contains the text, without its comment. */
export function lineOf(block: string, text: string): string {
  const line = block.split('\n').find((it) => it.includes(text))
  return line?.replace(/ +# .*/, '') ?? expect.unreachable(`no line has "${text}":\n${block}`)
}

/** The code within the sentences and tables of a page. */
export function inlineCodeOf(path: string): string[] {
  const prose = readRepositoryFile(path).replace(/^ *```.*?^ *```$/gms, '')
  return Array.from(prose.matchAll(/`([^`]+)`/g), ([, code = '']) => code)
}

/** Replaces the ports 8080, 8081 and 8082 with those of the nodes. */
export function withPortsOf(nodes: readonly DevNode[], text: string): string {
  return text.replace(/\b808([0-2])\b/g, (_, index) => new URL(nodes[index]?.http ?? '').port)
}

/** Runs a program of a page until the test ends. `project` has the packages that it imports. */
export async function startApplication(
  code: string,
  nodes: readonly DevNode[],
  project: string,
): Promise<{ process: ChildProcess; port: number }> {
  const [port = 0] = await freePorts(1)
  const file = join(project, /^\/\/ (\S+)/.exec(code)?.[1] ?? '')
  const patient = code.replace('onFailure:', `deadlineMs: ${PATIENCE_MS}, onFailure:`)
  writeFileSync(file, withPortsOf(nodes, patient).replace(/\b3000\b/, `${port}`))
  const env = { ...process.env, WEIR_URL: nodes.map(({ http }) => http).join() }
  const child = spawn(process.execPath, [file], { env, stdio: ['ignore', 'ignore', 'inherit'] })
  onTestFinished(() => stopProcess(child, 'SIGKILL'))
  await within(PATIENCE_MS, () => isListening(port))
  return { process: child, port }
}

/** Kills the owner of a key when all nodes know that the key is used up. Returns the others. */
export async function killOwner(
  nodes: readonly DevNode[],
  rule: string,
  key: string,
  burst: number,
): Promise<DevNode[]> {
  // A reader is slower than gossip, but a test is not.
  const [seen] = await within(PATIENCE_MS, async () => {
    const all = await Promise.all(nodes.map((node) => inspectionOf(node, rule, key)))
    return all.every(({ limits }) => limits.some(({ level }) => level > burst - 1)) && all
  })
  const owner = nodes.find(({ name }) => name === seen?.owners[0])
  if (owner === undefined) throw new Error(`none of the nodes owns ${key}`)
  process.kill(owner.pid, 'SIGKILL')
  return nodes.filter((node) => node !== owner)
}

/** Follows "Try it" of the README, on nodes with the rules of `npm start`. */
export async function followReadme(nodes: readonly DevNode[], project: string): Promise<void> {
  const answer = await runInShell(withPortsOf(nodes, example('README.md', 'sh', '/v1/check')))
  expect(answer).toContain(example('README.md', 'text', 'allowed').trim().replace('...}', ''))

  const code = example('README.md', 'js')
  const requests = example('README.md', 'sh', 'localhost:3000')
  const promised = example('README.md', 'text', '429')
  const send = async ({ port }: { port: number }) =>
    (await runInShell(requests.replace('localhost:3000', `127.0.0.1:${port}`))).trim()

  const first = await startApplication(code, nodes, project)
  expect(await send(first)).toBe(promised.trim())

  await stopProcess(first.process, 'SIGTERM')
  await killOwner(nodes, 'login', '127.0.0.1/32', 5)
  const second = await startApplication(code, nodes, project)
  expect(await send(second)).toBe('429 429 429 429 429 429')
  await stopProcess(second.process, 'SIGTERM')
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

/** In an output of a page, ` ...` is any text within a line. */
export function patternOf(output: string): RegExp {
  const parts = output.split(/ \.\.\. ?/).map((part) => part.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&'))
  return new RegExp(`^${parts.join('.*')}`)
}
