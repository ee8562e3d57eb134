#!/bin/sh
# A stand-in for a host binary in tests. It runs the script stored beside it.
# shellcheck source=/dev/null
. "$0.does"
