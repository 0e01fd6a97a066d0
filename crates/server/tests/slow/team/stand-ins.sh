#!/bin/sh
# Stands in for the programs of docs/guide/haproxy.md that would reach beyond the test. The working directory is
# the machine's root.

scp() { cp "$1" "$2" "../$(echo "${3#root@}" | tr -d :)"; }

apt() { [ "$1" = update ] || { [ -e "$2" ] && mkdir -p etc/conclave etc/haproxy opt; }; }

# The test has no group `conclave`.
install() { command install "$1" "$2" "$5" "$6"; }

conclave() { env -u CONCLAVE_OLD CONCLAVE_DIR="$PWD/data" "$PROGRAM" "$@"; }

# The test carries these out after the script.
systemctl() { echo "systemctl $*" >>requests; }
certbot() { echo "certbot $*" >>requests; }
