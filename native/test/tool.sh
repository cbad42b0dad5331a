#!/bin/sh
# Builds one of the engine's programs without Node and runs it: tool.sh run|crash|fuzz|handover [its arguments].
# SANITIZE=address,undefined or SANITIZE=thread in the environment builds a variant in its own directory. So does
# ARM64=1: the program is built for arm64 and runs in qemu-aarch64 (Debian's g++-aarch64-linux-gnu and qemu-user).
set -eu
here=$(cd "$(dirname "$0")" && pwd)
program=$1
shift
variant=$(printf %s "${SANITIZE:-plain}" | tr ',' '-')
emulator=
target=
if [ -n "${ARM64:-}" ]; then
  variant=arm64
  emulator=qemu-aarch64
  target="-DCMAKE_SYSTEM_NAME=Linux -DCMAKE_CXX_COMPILER=aarch64-linux-gnu-g++ -DCMAKE_EXE_LINKER_FLAGS=-static"
fi
out=${PLOGDB_NATIVE_BUILD:-$here/../build}/$variant
mkdir -p "$out"
# The lock allows concurrent calls for several programs of one variant.
alone() { if command -v flock >/dev/null; then flock "$out/lock" "$@"; else "$@"; fi; }
if command -v ccache >/dev/null; then export CMAKE_CXX_COMPILER_LAUNCHER="${CMAKE_CXX_COMPILER_LAUNCHER-ccache}"; fi
# shellcheck disable=SC2086 # $target holds several words, and $emulator can be empty
alone cmake -S "$here/.." -B "$out" -DSANITIZE="${SANITIZE:-}" $target >"$out/configure.log" || { cat "$out/configure.log"; exit 1; }
alone cmake --build "$out" --parallel 2 --target "$program" >"$out/build.log" 2>&1 || { cat "$out/build.log"; exit 1; }
# shellcheck disable=SC2086
exec $emulator "$out/$program" "$@"
