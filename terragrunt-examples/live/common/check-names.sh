#!/bin/sh
# Usage: check-names.sh all|near MESSAGE KNOWN NAME...
#
# Rejects each NAME that is not in KNOWN, a list with spaces, and suggests the nearest one. With `near`, it rejects only
# likely misspellings, because a shared file may have helper locals.
exec awk '
  function least(a, b) { return a < b ? a : b }
  function distance(a, b,    i, j, d) {
    for (i = 0; i <= length(a); i++) for (j = 0; j <= length(b); j++) {
      if (!i || !j) { d[i, j] = i + j; continue }
      d[i, j] = least(least(d[i - 1, j], d[i, j - 1]) + 1, d[i - 1, j - 1] + (substr(a, i, 1) != substr(b, j, 1)))
      if (i > 1 && j > 1 && substr(a, i - 1, 2) == substr(b, j, 1) substr(b, j - 1, 1)) d[i, j] = least(d[i, j], d[i - 2, j - 2] + 1)
    }
    return d[length(a), length(b)]
  }
  BEGIN {
    count = split(ARGV[3], known, " ")
    for (k = 1; k <= count; k++) is_known[known[k]] = 1
    for (n = 4; n < ARGC; n++) {
      name = ARGV[n]
      if (name in is_known) continue
      best = 999
      for (k = 1; k <= count; k++) {
        # A forgotten unit or prefix, as in election_timeout and version, counts as one edit.
        found = (known[k] == name "_ms" || known[k] == name "_bytes" || known[k] == "etcd_" name) ? 1 : distance(name, known[k])
        if (found < best) { best = found; nearest = known[k] }
      }
      if (ARGV[1] == "near" && best > (length(name) < 10 ? 1 : 2)) continue
      printf "%s %s. Did you mean %s?\n", ARGV[2], name, nearest
      code = 1
    }
    exit code
  }' "$@" >&2
