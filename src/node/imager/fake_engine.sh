#!/bin/sh
# A stand-in for a container engine in tests. It accepts only the arguments that the helper uses,
# and keeps its state in these files of the test host:
#   version     the output of `--version`; defaults to podman's
#   broken      if present, the error that makes the engine unusable
#   image       present once the image is pulled
#   no-pull     if present, the error of a pull
#   builder     the shell script that the container runs, with $OUT and the arguments as "$@"
#   container   the PID of the container
#   calls       the arguments of each mutating call
set -u
store=${0%/usr/local/bin/*}/engine
calls() { printf '%s\n' "$*" >>"$store/calls"; }
refuse() {
    printf '%s\n' "$1" >&2
    exit 125
}
case "$1" in
--version)
    cat "$store/version" 2>/dev/null || echo "podman version 5.4.2"
    exit
    ;;
esac
[ ! -e "$store/broken" ] || refuse "$(cat "$store/broken")"
case "$1 ${2-}" in
"info --format" | "version --format") echo 5.4.2 ;;
"image inspect") [ -e "$store/image" ] && echo sha256:0123abcd || refuse "Error: $5: image not known" ;;
"container inspect") [ -e "$store/container" ] && echo 4567 || refuse "Error: no such container $5" ;;
"pull "*)
    calls "$@"
    [ ! -e "$store/no-pull" ] || refuse "$(cat "$store/no-pull")"
    printf '%s\n' "aaaaaaaaaaaa: Pulling fs layer" "bbbbbbbbbbbb: Pulling fs layer" \
        "aaaaaaaaaaaa: Pull complete" "bbbbbbbbbbbb: Pull complete"
    : >"$store/image"
    ;;
"kill "*)
    calls "$@"
    kill -9 "$(cat "$store/container")" 2>/dev/null || refuse "Error: can only kill running containers"
    ;;
"rm --force")
    calls "$@"
    rm -f "$store/container"
    ;;
"run --rm")
    calls "$@"
    shift 2
    OUT=
    while :; do
        case "$1" in
        --name) shift ;;
        --pull=never | --interactive | --privileged | --security-opt=label=disable) ;;
        -v)
            shift
            # shellcheck disable=SC2034 # The sourced builder reads it.
            case "$1" in *:/out) OUT=${1%:/out} ;; esac
            ;;
        -*) refuse "unknown flag: $1" ;;
        *) break ;;
        esac
        shift
    done
    shift
    echo $$ >"$store/container"
    . "$store/builder"
    status=$?
    rm -f "$store/container"
    exit "$status"
    ;;
*) refuse "unknown command: $*" ;;
esac
