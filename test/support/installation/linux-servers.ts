import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { findProgram } from '../../../bench/harness/program.ts'

// Servers with Debian 12, each with its own systemd as process 1, file system and network. They are
// namespaces of this machine. Needs root, debootstrap, iproute2 and systemd-container.

/** Each with a flag that succeeds, and its package. */
const PROGRAMS = [
  ['debootstrap', '--version', 'debootstrap'],
  ['ip', '-V', 'iproute2'],
  ['nsenter', '--version', 'util-linux'],
  ['systemd-nspawn', '--version', 'systemd-container'],
] as const
const PACKAGES = 'caddy,curl,dbus,iproute2,libatomic1,openssh-server,rpm,sudo,systemd-sysv'
const START_MS_MAX = 120_000

/** Starts systemd with the control groups of version 2, which it has for itself. */
const BOOT = `mount --types cgroup2 cgroup2 /sys/fs/cgroup
mkdir -p "/sys/fs/cgroup/$1"
echo $$ >"/sys/fs/cgroup/$1/cgroup.procs"
exec systemd-nspawn --quiet --boot --register=no --keep-unit --console=pipe --link-journal=no \
  --resolv-conf=off --directory="$2" --machine="$1" --network-namespace-path="/run/netns/$1"`

/** Killed processes need a moment to end, and keep their groups until then. */
const REMOVE_GROUPS = `mount --types cgroup2 cgroup2 /sys/fs/cgroup
for attempt in $(seq 100); do
  find "/sys/fs/cgroup/$1" -depth -type d -delete 2>/dev/null && exit
  sleep 0.1
done
exit 1`

/** A user who may use sudo everywhere, and SSH from each server to the others. */
const ADMINISTRATOR = `set -e
useradd --create-home --shell /bin/bash admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
cd ~admin
install --directory --mode 700 .ssh
ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
cp .ssh/id_ed25519.pub .ssh/authorized_keys
echo 'StrictHostKeyChecking accept-new' >.ssh/config
chown --recursive admin: .ssh
: >/etc/machine-id`

export interface CommandResult {
  readonly status: number | null
  /** Standard output and errors. */
  readonly output: string
}

/** Why these servers cannot run here. */
export function missingForServers(): string | undefined {
  if (process.getuid?.() !== 0) return 'servers need root'
  return PROGRAMS.map(([name, flag, debianPackage]) => findProgram(name, flag, debianPackage)).find(
    (found) => found !== true,
  )
}

/** The network between the servers, and the file system with which each begins. */
export class ServerRoom {
  readonly #folder = mkdtempSync(join(tmpdir(), 'weir-servers-'))
  readonly #servers: LinuxServer[] = []
  readonly #id = basename(this.#folder).slice(-6).toLowerCase()
  readonly #switch = `weir-${this.#id}`
  readonly #debian: string

  /** Downloads Debian, unless an earlier room has left it in this folder. */
  constructor(debian = join(this.#folder, 'debian')) {
    this.#debian = debian
    if (!existsSync(debian)) {
      // An interrupted download must not look complete.
      const partial = `${debian}.partial`
      rmSync(partial, { recursive: true, force: true })
      const words = ['--variant=minbase', `--include=${PACKAGES}`, 'bookworm', partial, mirror()]
      run('debootstrap', ...words)
      run('chroot', partial, 'sh', '-c', ADMINISTRATOR)
      renameSync(partial, debian)
    }
    run('ip', 'netns', 'add', this.#switch)
    run('ip', '-n', this.#switch, 'link', 'add', 'switch', 'type', 'bridge')
    run('ip', '-n', this.#switch, 'link', 'set', 'switch', 'up')
  }

  /** Starts a server with an IPv4 address in a network of 24 bits. */
  async start(name: string, address: string): Promise<LinuxServer> {
    const id = `${name}-${this.#id}`
    const folder = join(this.#folder, name)
    for (const part of ['changes', 'work', 'root'])
      mkdirSync(join(folder, part), { recursive: true })
    const layers = `lowerdir=${this.#debian},upperdir=${folder}/changes,workdir=${folder}/work`
    run('mount', '-t', 'overlay', 'overlay', '-o', layers, join(folder, 'root'))
    writeFileSync(join(folder, 'root/etc/hostname'), `${name}\n`)
    writeFileSync(join(folder, 'root/etc/hosts'), `127.0.0.1 localhost\n${address} ${name}\n`)
    run('ip', 'netns', 'add', id)
    const port = `port${this.#servers.length}`
    const cable = ['link', 'add', 'eth0', 'netns', id, 'type', 'veth', 'peer', 'name', port]
    run('ip', ...cable, 'netns', this.#switch)
    run('ip', '-n', this.#switch, 'link', 'set', port, 'master', 'switch', 'up')
    run('ip', '-n', id, 'address', 'add', `${address}/24`, 'dev', 'eth0')
    for (const device of ['lo', 'eth0']) run('ip', '-n', id, 'link', 'set', device, 'up')
    const server = new LinuxServer(id, join(folder, 'root'), address)
    this.#servers.push(server)
    await server.boot()
    return server
  }

  async close(): Promise<void> {
    for (const server of this.#servers) await server.remove()
    run('ip', 'netns', 'delete', this.#switch)
    rmSync(this.#folder, { recursive: true })
  }
}

export class LinuxServer {
  readonly #id: string
  readonly #root: string
  readonly address: string
  #machine: ChildProcess | undefined

  constructor(id: string, root: string, address: string) {
    this.#id = id
    this.#root = root
    this.address = address
  }

  async boot(): Promise<void> {
    const words = ['--mount', 'sh', '-ec', BOOT, 'sh', this.#id, this.#root]
    this.#machine = spawn('unshare', words, { stdio: 'ignore' })
    const startMs = performance.now()
    while (this.run('systemctl is-active --quiet multi-user.target ssh').status !== 0) {
      if (performance.now() - startMs > START_MS_MAX) throw new Error(`${this.#id} does not start`)
      await after(500)
    }
  }

  /** Runs a script as a user who may use sudo. */
  run(script: string): CommandResult {
    const [systemd] = childrenOf(this.#machine?.pid)
    if (systemd === undefined) return { status: null, output: 'the server does not run' }
    const shell = ['runuser', '--login', 'admin', '--command', `set -e\n${script}`]
    const { status, stdout, stderr } = spawnSync(
      'nsenter',
      ['--all', '--target', systemd, ...shell],
      { encoding: 'utf8', env: { PATH: process.env.PATH, LANG: 'C.UTF-8' } },
    )
    return { status, output: stdout + stderr }
  }

  /** Copies a file to the home folder of the user. */
  receive(file: string): void {
    copyFileSync(file, join(this.#root, 'home/admin', basename(file)))
  }

  /** Like a power failure: nothing on this server answers any more. */
  async cutPower(): Promise<void> {
    if (this.#machine === undefined) return
    run('ip', '-n', this.#id, 'link', 'set', 'eth0', 'down')
    const ended = once(this.#machine, 'exit')
    // All processes of a server end with its systemd, and this program ends after them.
    for (const systemd of childrenOf(this.#machine.pid)) process.kill(Number(systemd), 'SIGKILL')
    await ended
    this.#machine = undefined
  }

  async remove(): Promise<void> {
    await this.cutPower()
    run('ip', 'netns', 'delete', this.#id)
    run('umount', this.#root)
    run('unshare', '--mount', 'sh', '-ec', REMOVE_GROUPS, 'sh', this.#id)
  }
}

function run(command: string, ...words: readonly string[]): string {
  return execFileSync(command, words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}

function childrenOf(pid: number | undefined): string[] {
  if (pid === undefined) return []
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
  return children.split(' ').filter((child) => child !== '')
}

/** Where this machine gets its own packages. */
function mirror(): string {
  const words = ['--format', '$(REPO_URI)', 'Codename: bookworm', 'Created-By: Packages']
  const [first] = run('apt-get', 'indextargets', ...words).split('\n')
  return first || 'http://deb.debian.org/debian'
}
