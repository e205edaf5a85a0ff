import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { within } from '../../support/processes/real-node.ts'
import { Host, inBackground, inNetwork } from './host.ts'
import { attempt, CNI_FOLDER, run } from './programs.ts'

export const CONTROL_IP = '10.50.0.1'
export const POD_NETWORK = '10.60.0.0/16'
export const SERVICE_NETWORK = '10.70.0.0/16'
export const PAUSE_IMAGE = 'pause:local'

/**
 * Sixteen times the default, for both versions of control groups. A real control plane has machines of its own.
 * Here each of its threads would otherwise get as much processor time as all pods of a machine together.
 */
const POD_WEIGHTS = { 'cpu.shares': 16_384, 'cpu.weight': 1_600 }

/** The kubelet insists on these settings of the kernel. It reads them from files of its own. */
const KERNEL_SETTINGS = {
  'kernel/keys/root_maxbytes': 25_000_000,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
}

/** What a machine knows about its cluster. */
export interface ControlPlane {
  readonly folder: string
  /** The network namespace with the bridge `switch`. */
  readonly network: string
  readonly kubeconfig: string
  readonly certificate: string
}

/** A node of Kubernetes, with containerd, kubelet and kube-proxy in a network namespace. */
export class Machine {
  readonly name: string
  /** Also the name of its control groups. */
  readonly network: string
  readonly ip: string
  readonly pods: string
  readonly socket: string
  readonly #folder: string
  readonly #control: ControlPlane
  #host: Host | undefined

  constructor(control: ControlPlane, number: number) {
    this.name = `machine-${number}`
    this.network = `${control.network}-${number}`
    this.ip = `10.50.0.${10 + number}`
    this.pods = `10.60.${number}.0/24`
    this.#folder = join(control.folder, this.name)
    this.socket = join(this.#folder, 'containerd.sock')
    this.#control = control
  }

  /** Its routes only lead to the cluster. */
  async start(others: readonly Machine[]): Promise<void> {
    await run(['ip', 'netns', 'add', this.network])
    await configureNetwork(this.#control.network, [
      `link add ${this.name} type veth peer name eth0 netns ${this.network}`,
      `link set ${this.name} master switch up`,
    ])
    await configureNetwork(this.network, [
      'link set lo up',
      'link set eth0 up',
      `address add ${this.ip}/24 dev eth0`,
      `route add ${SERVICE_NETWORK} dev eth0`,
      ...others.map(({ pods, ip }) => `route add ${pods} via ${ip}`),
    ])
    await configureNetwork(this.#control.network, [`route add ${this.pods} via ${this.ip}`])
    for (const group of this.#controlGroups()) {
      mkdirSync(group)
      // In version 1, a new group has no processors.
      for (const file of ['cpuset.cpus', 'cpuset.mems']) {
        const inherited = join(group, '..', file)
        if (existsSync(inherited)) writeFileSync(join(group, file), readFileSync(inherited))
      }
      for (const [file, weight] of Object.entries(POD_WEIGHTS)) {
        if (existsSync(join(group, file))) writeFileSync(join(group, file), `${weight}`)
      }
    }
    for (const name of ['lib', 'log', 'cni']) {
      mkdirSync(join(this.#folder, name), { recursive: true })
    }
    const log = join(this.#control.folder, `${this.name}.log`)
    this.#host = new Host(this.network, log, [...this.#isolation(), ...this.#programs()])
    await within(60_000, async () => existsSync(this.socket))
  }

  /** Without its link, the machine is lost for all others. */
  setLink(state: 'up' | 'down'): Promise<void> {
    return configureNetwork(this.#control.network, [`link set ${this.name} ${state}`])
  }

  command(...words: readonly string[]): string[] {
    return [...inNetwork(this.network), ...words]
  }

  async stop(): Promise<void> {
    await this.#host?.stop()
    for (const group of this.#controlGroups().filter((path) => existsSync(path))) {
      // A group is busy until the kernel has ended its last process.
      const remove = ['find', group, '-depth', '-type', 'd', '-delete']
      await within(60_000, async () => (await attempt(remove)).status === 0, 200)
    }
    await removeNetwork(this.network)
  }

  #controlGroups(): string[] {
    const mounts = readFileSync('/proc/mounts', 'utf8').matchAll(/^\S+ (\S+) cgroup2? /gm)
    return Array.from(mounts, ([, path = '']) => join(path, this.network))
  }

  #write(name: string, content: string | object): string {
    const path = join(this.#folder, name)
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content))
    return path
  }

  #isolation(): string[] {
    return [
      `hostname ${this.name}`,
      'echo 1 >/proc/sys/net/ipv4/ip_forward',
      'echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables',
      'mount -t tmpfs run /run',
      ...['lib', 'log'].map((name) => `mount --bind ${join(this.#folder, name)} /var/${name}`),
      ...Object.entries(KERNEL_SETTINGS).map(([path, value]) => {
        return `mount --bind ${this.#write(basename(path), `${value}\n`)} /proc/sys/${path}`
      }),
      'mount --make-rshared /',
    ]
  }

  #programs(): string[] {
    const ipam = { type: 'host-local', subnet: this.pods }
    const bridge = { type: 'bridge', isDefaultGateway: true, hairpinMode: true, ipam }
    this.#write('cni/pods.conflist', { cniVersion: '1.0.0', name: 'pods', plugins: [bridge] })
    const containerd = [
      'version = 2',
      'disabled_plugins = ["io.containerd.internal.v1.opt"]',
      `grpc.address = "${this.socket}"`,
      '[plugins."io.containerd.grpc.v1.cri"]',
      `sandbox_image = "${PAUSE_IMAGE}"`,
      'disable_apparmor = true',
      'restrict_oom_score_adj = true',
      `cni.bin_dir = "${CNI_FOLDER}"`,
      `cni.conf_dir = "${join(this.#folder, 'cni')}"`,
    ]
    const access = `--kubeconfig=${this.#control.kubeconfig}`
    const kubelet = this.#write('kubelet.json', this.#kubeletSettings())
    // With 0, kube-proxy keeps the settings of the kernel.
    const unchanged = ['max-per-core', 'tcp-timeout-established', 'tcp-timeout-close-wait']
    return [
      inBackground('containerd', '--config', this.#write('containerd.toml', containerd.join('\n'))),
      `until [ -S ${this.socket} ]; do sleep 0.2; done`,
      inBackground('kubelet', access, `--config=${kubelet}`, `--node-ip=${this.ip}`),
      inBackground(
        'kube-proxy',
        access,
        `--cluster-cidr=${POD_NETWORK}`,
        '--oom-score-adj=0',
        ...unchanged.map((name) => `--conntrack-${name}=0`),
      ),
    ]
  }

  #kubeletSettings(): object {
    const [, files] = /open files +\d+ +(\d+)/.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return {
      kind: 'KubeletConfiguration',
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      authentication: { x509: { clientCAFile: this.#control.certificate } },
      containerRuntimeEndpoint: `unix://${this.socket}`,
      volumePluginDir: join(this.#folder, 'plugins'),
      clusterDomain: 'cluster.local',
      clusterDNS: [CONTROL_IP],
      resolvConf: '',
      // Changed rules reach a pod sooner than after the usual minute.
      syncFrequency: '10s',
      // It shares the kernel and the disk with other programs, and changes nothing for them.
      cgroupRoot: `/${this.network}`,
      protectKernelDefaults: true,
      maxOpenFiles: Number(files),
      oomScoreAdj: 0,
      failSwapOn: false,
      failCgroupV1: false,
      evictionHard: { 'memory.available': '50Mi' },
      imageGCHighThresholdPercent: 100,
    }
  }
}

/** Runs commands of `ip` in a network namespace. */
export async function configureNetwork(network: string, lines: readonly string[]): Promise<void> {
  await run(['ip', '-n', network, '-batch', '-'], `${lines.join('\n')}\n`)
}

export async function removeNetwork(network: string): Promise<void> {
  if (existsSync(`/run/netns/${network}`)) await run(['ip', 'netns', 'delete', network])
}
