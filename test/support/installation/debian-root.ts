import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)
/** The mounts are for the program only, and end with it. */
const CHROOT = `unset NODE_EXTRA_CA_CERTS TMPDIR
mount -t proc proc "$0/proc" && mount --bind /dev "$0/dev" && exec chroot "$0" "$@"`

/** Why there can be no such root here; undefined if there can. */
export function debianRootMissing(): string | undefined {
  if (process.getuid?.() !== 0) return 'only root can use chroot'
  const { error } = spawnSync('apt-get', ['--version'])
  return error === undefined ? undefined : 'this is not Debian or Ubuntu'
}

/** A root with the files of a few packages of this machine's system, and nothing else. */
export class DebianRoot {
  readonly folder = mkdtempSync(join(tmpdir(), 'weir-debian-'))
  /** Runs a command in it, in the same process and network. */
  readonly prefix = ['unshare', '--mount', 'sh', '-c', CHROOT, this.folder]

  constructor() {
    for (const name of ['usr/bin', 'usr/lib', 'usr/lib64', 'proc', 'dev', 'tmp', 'packages']) {
      mkdirSync(join(this.folder, name), { recursive: true })
    }
    for (const name of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${name}`, join(this.folder, name))
  }

  /** Adds the files of packages for one processor. Does not add what they need. */
  async unpack(arch: 'amd64' | 'arm64', packages: readonly string[]): Promise<void> {
    const cwd = join(this.folder, 'packages', arch)
    for (const name of ['lists/partial', 'archives/partial', 'state']) {
      mkdirSync(join(cwd, name), { recursive: true })
    }
    // Apart from the lists of this machine, which may lack the processor.
    writeFileSync(join(cwd, 'state/status'), '')
    const settings = {
      'Dir::State': join(cwd, 'state'),
      'Dir::State::lists': join(cwd, 'lists'),
      'Dir::State::status': join(cwd, 'state/status'),
      'Dir::Cache': cwd,
      'APT::Architecture': arch,
      'APT::Architectures': arch,
      'APT::Sandbox::User': 'root',
      'Acquire::Languages': 'none',
    }
    const options = Object.entries(settings).flatMap(([name, value]) => ['-o', `${name}=${value}`])
    await run('apt-get', [...options, 'update'], { cwd })
    await run('apt-get', [...options, 'download', ...packages], { cwd })
    for (const file of readdirSync(cwd).filter((name) => name.endsWith('.deb'))) {
      const extract = 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink -C "$1"'
      await run('sh', ['-c', extract, file, this.folder], { cwd })
    }
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true })
  }
}
