# shellcheck shell=bash
# What the scripts with desktop clients share. Installs the clients, and runs the script again in namespaces of its own.
source "$(dirname "$0")/common.sh"

packages=(
  adwaita-icon-theme at-spi2-core ca-certificates chromium dbus-daemon dino-im dunst fonts-dejavu-core gajim gajim-omemo
  imagemagick iproute2 librsvg2-common openbox profanity tmux xdotool xterm xvfb ${more_packages:+"${more_packages[@]}"}
)

install_clients() {
  local package missing=()
  for package in "${packages[@]}"; do
    if [ "$(dpkg-query -Wf '${db:Status-Status}' "$package" 2>/dev/null)" != installed ]; then missing+=("$package"); fi
  done
  if [ ${#missing[@]} != 0 ]; then
    echo "packages of Debian 12 are missing; run: apt-get install --no-install-recommends ${missing[*]}" >&2
    exit 2
  fi
  install_python team-day "$here/team_day/requirements.txt"
  install_npm
}

# Dino connects only to port 5222, and trusts only the system's CAs. Namespaces give it both without changing the host.
# They also keep the clients from looking for updates, and no process outlives them.
if [ -z "${TEAM_DAY_IN_NAMESPACES:-}" ]; then
  install_clients
  rmdir "$dir"
  TEAM_DAY_IN_NAMESPACES=1 exec unshare --map-root-user --net --pid --mount-proc --kill-child=TERM "$0" "$conclave" "$@"
fi

ip link set lo up

# play NAME MODULE [ARGUMENT...]: runs a Python module against a new cluster. Its results go to target/NAME.
play() {
  local results=${CARGO_TARGET_DIR:-$root/target}/$1 trusted=/etc/ssl/certs/ca-certificates.crt passed=true
  rm -rf "$results" "${dir:?}"/*
  mkdir -p "$results"
  start_cluster
  mount --bind "$dir/cluster/ca.pem" $trusted

  # Gajim refuses to run as root. The module runs in the background, because only `wait` lets a signal end this script at once.
  PYTHONPATH=$here SSL_CERT_FILE=$dir/cluster/ca.pem CONVERSE=$cache/npm/node_modules/converse.js TMPDIR=$dir \
    unshare --map-user=1000 --map-group=1000 "$cache/team-day/bin/python" -u -m "$2" "$conclave" "$dir" "$results" "${@:3}" &
  wait $! || passed=false
  end_cluster
  umount --lazy $trusted
  cp "$dir/log" "$results/nodes.log"
  echo "$results has the pictures, each client's XML and the nodes' log"
  if grep -n "panicked" "$dir/log" || ! $passed; then exit 1; fi
}
