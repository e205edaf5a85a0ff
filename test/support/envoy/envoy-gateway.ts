import { execFile, execFileSync } from 'node:child_process'
import {
  mkdirSync,
  mkdtempSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { stringify } from 'yaml'
import { GoProgram } from '../../../bench/harness/go-program.ts'
import { within } from '../processes/real-node.ts'
import { Program } from '../proxies/proxy-program.ts'
import { envoyCommand } from './envoy.ts'
import { assignment } from './envoy-config.ts'

export const gatewayProgram = new GoProgram(
  'github.com/envoyproxy/gateway/cmd/envoy-gateway',
  'v1.9.0',
)
/** The gateway starts the Envoy that it finds under this version. */
const ENVOY_VERSION = '1.39.0'
/** The gateway sends its limits on this port, which cannot be changed. */
export const LIMITS_PORT = 18_001
const CLIENT_PORT = 8_888
const UPSTREAM_PORT = 3_000
const UPSTREAM = `require('node:http').createServer((_, response) => response.end()).listen(${UPSTREAM_PORT})`
const METADATA = { name: 'eg', namespace: 'default' }
const GATEWAY_API = 'gateway.networking.k8s.io'
const ENVOY_API = 'gateway.envoyproxy.io'

/** A real Envoy Gateway without Kubernetes, with its Envoy, in a network namespace. Needs root. */
export class EnvoyGateway {
  readonly folder = mkdtempSync(join(tmpdir(), 'weir-gateway-'))
  readonly #programs: Program[] = []
  #namespace = ''

  /** @param services The ports at which its Envoy asks for decisions. */
  async start(services: readonly number[]): Promise<void> {
    await this.#createNamespace()
    const envoyFolder = join(this.folder, 'data/envoy-versions', ENVOY_VERSION, 'bin')
    for (const folder of [envoyFolder, join(this.folder, 'resources')]) {
      mkdirSync(folder, { recursive: true })
    }
    symlinkSync(envoyCommand(), join(envoyFolder, 'envoy'))
    const home = join(this.folder, 'home')
    execFileSync(gatewayProgram.file, ['certgen', '--local', '--config-home', home])
    this.#write('routes', [...ROUTES, servicePatch(services, this.certificate('ca.crt'))])
    const settings = join(this.folder, 'gateway.yaml')
    writeFileSync(settings, stringify(settingsIn(this.folder)))
    this.run(process.execPath, '-e', UPSTREAM)
    this.run(gatewayProgram.file, 'server', '--config-path', settings)
  }

  /** A file that the gateway mounts in `/certs` of its rate limit service. */
  certificate(name: 'tls.crt' | 'tls.key' | 'ca.crt'): string {
    return join(this.folder, 'home/certs/envoy-rate-limit', name)
  }

  /** Writes a BackendTrafficPolicy that limits each value of the header `x-user`. */
  limitUsers(requests: number): void {
    const clientSelectors = [{ headers: [{ name: 'x-user', type: 'Distinct' }] }]
    const rules = [{ clientSelectors, limit: { requests, unit: 'Day' } }]
    const spec = {
      targetRefs: [{ group: GATEWAY_API, kind: 'HTTPRoute', name: METADATA.name }],
      rateLimit: { type: 'Global', global: { rules } },
    }
    this.#write('limits', [resource(`${ENVOY_API}/v1alpha1`, 'BackendTrafficPolicy', spec)])
  }

  /** Starts a program in the namespace. */
  run(...words: readonly string[]): Program {
    const program = new Program('nsenter', [`--net=${this.#namespace}`, ...words], this.folder)
    this.#programs.push(program)
    return program
  }

  /** The head and the body of the answer to a user's request. Empty without an answer. */
  request(user: string): Promise<string> {
    return this.get(CLIENT_PORT, '/', '--header', `x-user: ${user}`)
  }

  async get(port: number, path: string, ...flags: readonly string[]): Promise<string> {
    const curl = ['curl', '--silent', '--include', '--noproxy', '*', ...flags]
    const words = [`--net=${this.#namespace}`, ...curl, `http://127.0.0.1:${port}${path}`]
    const result = await promisify(execFile)('nsenter', words).catch(() => undefined)
    return result?.stdout ?? ''
  }

  async stop(): Promise<void> {
    await Promise.all(this.#programs.map((program) => program.stop()))
    rmSync(this.folder, { recursive: true, force: true })
  }

  async #createNamespace(): Promise<void> {
    const holder = new Program('unshare', ['--net', 'sleep', 'infinity'], this.folder)
    this.#programs.push(holder)
    this.#namespace = `/proc/${holder.process.pid}/ns/net`
    const own = readlinkSync('/proc/self/ns/net')
    await within(5_000, async () => readlinkSync(this.#namespace) !== own)
    execFileSync('nsenter', [`--net=${this.#namespace}`, 'ip', 'link', 'set', 'lo', 'up'])
  }

  #write(name: string, resources: readonly object[]): void {
    const unfinished = join(this.folder, name)
    writeFileSync(unfinished, resources.map((one) => stringify(one)).join('---\n'))
    renameSync(unfinished, join(this.folder, 'resources', `${name}.yaml`))
  }
}

function settingsIn(folder: string): object {
  const host = {
    configHome: join(folder, 'home'),
    dataHome: join(folder, 'data'),
    stateHome: join(folder, 'state'),
    runtimeDir: join(folder, 'run'),
  }
  const resources = { type: 'File', file: { paths: [join(folder, 'resources')] } }
  const custom = { resource: resources, infrastructure: { type: 'Host', host } }
  return {
    apiVersion: `${ENVOY_API}/v1alpha1`,
    kind: 'EnvoyGateway',
    gateway: { controllerName: `${ENVOY_API}/gatewayclass-controller` },
    provider: { type: 'Custom', custom },
    extensionApis: { enableBackend: true, enableEnvoyPatchPolicy: true },
    rateLimit: { backend: { type: 'Redis', redis: { url: 'unused:6379' } }, timeout: '1s' },
  }
}

function resource(apiVersion: string, kind: string, spec: object): object {
  return { apiVersion, kind, metadata: METADATA, spec }
}

const ROUTES = [
  resource(`${GATEWAY_API}/v1`, 'GatewayClass', {
    controllerName: `${ENVOY_API}/gatewayclass-controller`,
  }),
  resource(`${GATEWAY_API}/v1`, 'Gateway', {
    gatewayClassName: METADATA.name,
    listeners: [{ name: 'http', protocol: 'HTTP', port: CLIENT_PORT }],
  }),
  resource(`${GATEWAY_API}/v1`, 'HTTPRoute', {
    parentRefs: [{ name: METADATA.name }],
    rules: [{ backendRefs: [{ group: ENVOY_API, kind: 'Backend', name: METADATA.name }] }],
  }),
  resource(`${ENVOY_API}/v1alpha1`, 'Backend', {
    endpoints: [{ ip: { address: '127.0.0.1', port: UPSTREAM_PORT } }],
  }),
]

/** Replaces what only Kubernetes has: the name of the Service, and the folder `/certs`. */
function servicePatch(ports: readonly number[], authority: string): object {
  const name = 'ratelimit_cluster'
  const values = {
    '/load_assignment': assignment(name, ports),
    '/transport_socket/typed_config/common_tls_context/validation_context/trusted_ca/filename':
      authority,
  }
  return resource(`${ENVOY_API}/v1alpha1`, 'EnvoyPatchPolicy', {
    targetRef: { group: GATEWAY_API, kind: 'Gateway', name: METADATA.name },
    type: 'JSONPatch',
    jsonPatches: Object.entries(values).map(([path, value]) => {
      const type = 'type.googleapis.com/envoy.config.cluster.v3.Cluster'
      return { type, name, operation: { op: 'replace', path, value } }
    }),
  })
}
