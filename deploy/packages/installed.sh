#!/bin/sh
set -e
systemd-sysusers weir.conf
# Writes the output of a command to a file. Applications that use the socket are in the group, and must not read it.
create() {
  file=$1
  shift
  (umask 077 && "$@" >"$file.new")
  chown weir "$file.new"
  mv "$file.new" "$file"
}
new_token() { od -A n -N 32 -t x1 -v /dev/urandom | tr -d ' \n' && echo; }
# For the option dataTokenFile, which a node needs if other machines ask it.
[ -e /etc/weir/data.token ] || create /etc/weir/data.token new_token
[ -e /etc/weir/secret.key ] || create /etc/weir/secret.key weir keygen
# In a container or chroot no systemd runs.
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # After an update. The first start is up to the administrator, who sets the options before. A node that
  # does not start must not break the update.
  systemctl try-restart weir.service || journalctl --unit weir --lines 10 --no-pager || true
fi
