#!/bin/sh
# A stand-in for a host binary in tests. It runs the script stored beside it.
. "$0.does"
