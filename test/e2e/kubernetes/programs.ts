import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { CACHE } from '../../../bench/harness/go-program.ts'

const CONDA_PACKAGES = [
  'kubernetes-server=1.34',
  'kubernetes-node=1.34',
  'kubernetes-client=1.34',
  'kubernetes-helm=4',
  'etcd',
  'coredns',
]
const CONDA_PROGRAMS = ['kube-apiserver', 'kubelet', 'kubectl', 'helm', 'etcd', 'coredns']
export const CNI_FOLDER = '/usr/lib/cni'
/** Debian's packages, each with one of its programs. */
const DEBIAN_PACKAGES = {
  catatonit: 'catatonit',
  conntrack: 'conntrack',
  containerd: 'containerd',
  'containernetworking-plugins': `${CNI_FOLDER}/bridge`,
  iproute2: 'ip',
  iptables: 'iptables',
  openssl: 'openssl',
  prometheus: 'prometheus',
  runc: 'runc',
}

/** The path of a program, or an empty text. */
export function pathOf(program: string): string {
  return spawnSync('sh', ['-c', 'command -v "$0"', program], { encoding: 'utf8' }).stdout.trim()
}

/**
 * Installs Kubernetes and Helm into a folder that later runs use again, unless they are on the PATH.
 * Returns why there can be no cluster here, or undefined.
 */
export async function installPrograms(): Promise<string | undefined> {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'it needs root on Linux'
  const absent = Object.entries(DEBIAN_PACKAGES).filter(([, program]) => pathOf(program) === '')
  // They start services, so the test does not install them.
  if (absent.length > 0) return `run: apt-get install ${absent.map(([name]) => name).join(' ')}`
  if (CONDA_PROGRAMS.every((program) => pathOf(program) !== '')) return undefined
  const prefix = join(CACHE, 'kubernetes-1.34')
  const complete = join(prefix, 'complete')
  if (!existsSync(complete)) {
    if (pathOf('micromamba') === '') return 'micromamba is missing, which installs Kubernetes'
    const create = ['micromamba', 'create', '--yes', '--prefix', prefix, '--override-channels']
    const { status, stderr } = await attempt([...create, '-c', 'conda-forge', ...CONDA_PACKAGES])
    if (status !== 0) return `micromamba could not install Kubernetes: ${stderr.trim()}`
    writeFileSync(complete, '')
  }
  process.env.PATH = `${join(prefix, 'bin')}${delimiter}${process.env.PATH}`
  return undefined
}

export interface Outcome {
  readonly status: number | null
  readonly stdout: string
  readonly stderr: string
}

/** Runs a command that may fail. */
export async function attempt(words: readonly string[], input = ''): Promise<Outcome> {
  const [command = '', ...args] = words
  const child = spawn(command, args)
  // A command may end before it reads its input.
  child.stdin.on('error', () => undefined).end(input)
  const [stdout, stderr] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ])
  return { status: child.exitCode, stdout, stderr }
}

/** Returns what a command prints. @throws Error if it fails. */
export async function run(words: readonly string[], input?: string): Promise<string> {
  const { status, stdout, stderr } = await attempt(words, input)
  if (status !== 0) throw new Error(`${words.join(' ')} ended with ${status}\n${stdout}${stderr}`)
  return stdout
}
