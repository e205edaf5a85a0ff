#!/bin/sh
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
# Only Debian's packages can be purged. The user stays, because other files can belong to it.
if [ "$1" = purge ]; then
  rm -rf /var/lib/weir /var/cache/weir /etc/weir/secret.key /etc/weir/data.token
fi
