#!/bin/sh
# job.sh NAME runs NAME.sh, and keeps a ledger that does not depend on lockd.
DAY=$((($(date +%s) - BEGAN) / DAY_SECONDS + 1))
exec 9>>"$1.ledger"
alone() {
  flock -n "$1" && return
  echo "twice $DAY $LOCKD_TOKEN" >&9
  exit 99
}
alone 9
echo "start $DAY $LOCKD_TOKEN" >&9
TRY=$(grep -c "^start $DAY " "$1.ledger")
. "./$1.sh" && echo "ok $DAY $LOCKD_TOKEN" >&9
