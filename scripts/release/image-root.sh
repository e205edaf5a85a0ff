#!/bin/sh
# Puts all files of the container image into a new folder:
#
#   image-root.sh FOLDER PROGRAM SYSTEM
#
# PROGRAM comes from executable.mjs. SYSTEM is a folder with Debian's libraries for the processor of
# PROGRAM and with dpkg's list of them, such as `/`.
set -eu
folder=$1 program=$2 system=${3%/}
cd "$(dirname "$0")/../.."

install -D "$program" "$folder/usr/bin/weir"
# Gateways start their rate limit service by this path.
mkdir "$folder/bin"
ln -s ../usr/bin/weir "$folder/bin/ratelimit"
install -D --mode 644 LICENSE "$folder/usr/share/doc/weir/copyright"
install --mode 644 dist/bin/THIRD-PARTY-LICENSES.txt "$folder/usr/share/doc/weir"

# For scanners. Syft reads the version of Node only from a file that is named `node`.
components=$folder/usr/share/weir/components
install -d "$components"
cp -R dist/bin/components/. "$components"
cp "$(dirname "$program")/components.cdx.json" "$components/bom.json"
chmod -R u=rwX,go=rX "$components"
ln -s ../../../bin/weir "$components/node"

# On all processors, the loader is found in one of these folders, and searches `lib`.
mkdir "$folder/lib"
ln -s lib "$folder/lib64"
for name in 'ld-linux-*.so.?' libc.so.6 libm.so.6 libdl.so.2 libpthread.so.0 \
  libatomic.so.1 libgcc_s.so.1 libstdc++.so.6; do
  file=$(find "$system"/lib/*-linux-gnu "$system"/usr/lib/*-linux-gnu -name "$name" | head -n 1)
  cp --dereference "$file" "$folder/lib/$(basename "$file")"
done
for package in "$system"/usr/share/doc/libc6 "$system"/usr/share/doc/gcc-*-base; do
  install -D --mode 644 "$package/copyright" "$folder/usr/share/doc/$(basename "$package")/copyright"
done
# Scanners find the libraries in dpkg's list, and need the release of Debian to judge them.
install -d "$folder/var/lib/dpkg"
awk -v RS= -v ORS='\n\n' '$2 ~ /^(libc6|libatomic1|libgcc-s1|libstdc[+][+]6)$/' \
  "$system/var/lib/dpkg/status" >"$folder/var/lib/dpkg/status"
install -D --mode 644 --target-directory "$folder/etc" /etc/os-release /etc/debian_version

# Otherwise names in /etc/hosts are not found.
echo 'hosts: files dns' >"$folder/etc/nsswitch.conf"
# For large logs, and for `weir dev`.
install -d --mode 1777 "$folder/tmp"
# A new volume takes the mode of the folder that it covers, so every user can write to it.
install -d --mode 1777 "$folder/var/lib/weir"
