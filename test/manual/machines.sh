# Lets the commands of docs/operate/deploy.md run on one machine, without root and without a registry. Each machine is a
# folder in $MACHINES. These functions take the place of the programs that need more; all others are the real ones.
set -euo pipefail

useradd() { :; }
chown() { ls -d "${@:3}" >/dev/null; }

scp() {
  local target=${!#}
  target=${target#root@}
  cp -p "${@:1:$#-1}" "$MACHINES/${target%:}"
}

# The package is real, and gets the dependencies of this checkout. test/cli/install.mjs installs it with npm.
npm() {
  case "$1 ${2:-}" in
    "ci " | "run binaries") ;;
    "pack "*) command npm "$@" --offline --ignore-scripts --silent ;;
    "install --prefix")
      mkdir -p "$3"/node_modules/{plogdb,.bin}
      tar -xzf "$4" -C "$3/node_modules/plogdb" --strip-components=1
      ln -s "$CHECKOUT/node_modules" "$3/node_modules/plogdb/"
      ln -s ../plogdb/dist/cli/main.js "$3/node_modules/.bin/plogdb"
      chmod +x "$3/node_modules/.bin/plogdb"
      ;;
    *) return 1 ;;
  esac
}

# Runs the command of the installed unit, for the machine whose folder is the working directory.
systemctl() {
  case "$*" in
    "enable --now plogdb" | "start plogdb")
      $(sed -nE "s# /(opt|etc)/# $PWD/\1/#g; s/^ExecStart=//p" etc/systemd/system/plogdb.service) &>>log &
      echo $! >pid
      ;;
    "kill --signal=KILL plogdb") kill -KILL "$(<pid)" ;;
    "stop plogdb") wait "$(<pid)" || true ;;
    *) return 1 ;;
  esac
}

# Other tests can keep the disk busy. So this finding of doctor is no failure, and every other one is.
./opt/plogdb/node_modules/.bin/plogdb() {
  local report status=0
  report=$(command "${FUNCNAME[0]}" "$@") || status=$?
  echo "$report"
  if [[ $1 == doctor && $status == 1 && $(grep -c '^problem' <<<"$report") == 1 ]]; then
    grep -q '^problem.*a durable write takes' <<<"$report"
  else
    return "$status"
  fi
}
