# The Debian and RPM packages, which `npm run release` builds.
name: weir
arch: ${ARCH}
version: ${VERSION}
maintainer: Weir <weir@localhost>
description: Rate limiter for applications on several servers, without a central store.
license: Apache-2.0
section: net
overrides:
  deb: { depends: [libc6, libstdc++6, libatomic1, systemd | systemd-standalone-sysusers] }
  rpm: { depends: [libstdc++, libatomic, systemd] }
contents:
  - { src: "${FOLDER}/weir", dst: /usr/bin/weir, expand: true, file_info: { mode: 0755 } }
  - { src: deploy/weir.service, dst: /usr/lib/systemd/system/weir.service }
  - { src: deploy/packages/sysusers.conf, dst: /usr/lib/sysusers.d/weir.conf }
  - { src: deploy/packages/weir.yaml, dst: /etc/weir/weir.yaml, type: config|noreplace }
  - { src: deploy/rules.yaml, dst: /etc/weir/rules.yaml, type: config|noreplace }
  - { src: LICENSE, dst: /usr/share/doc/weir/copyright }
  - { src: dist/bin/THIRD-PARTY-LICENSES.txt, dst: /usr/share/doc/weir/THIRD-PARTY-LICENSES.txt }
  - {
      src: "${FOLDER}/components.cdx.json",
      dst: /usr/share/doc/weir/components.cdx.json,
      expand: true,
    }
scripts:
  postinstall: deploy/packages/installed.sh
  preremove: deploy/packages/removing.sh
  postremove: deploy/packages/removed.sh
