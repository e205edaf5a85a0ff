#!/bin/sh
set -e
systemd-sysusers weir.conf
key=/etc/weir/secret.key
if [ ! -e "$key" ]; then
  (umask 077 && weir keygen >"$key.new")
  # Applications that use the socket are in the group, and must not read the key.
  chown weir "$key.new"
  mv "$key.new" "$key"
  # Only new installations get this option. If the packaged file changed instead, dpkg would stop
  # each update of an edited file with a question.
  options=/etc/weir/weir.yaml
  if [ -f "$options" ] && ! grep -q waitForSeeds "$options"; then
    sed -i '/^# seeds: /a\
# A node with seeds is ready only when it has found the others.\
waitForSeeds: true' "$options"
  fi
fi
# In a container or chroot no systemd runs.
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # After an update. The first start is up to the administrator, who sets the options before. A node that
  # does not start must not break the update.
  systemctl try-restart weir.service || true
fi
