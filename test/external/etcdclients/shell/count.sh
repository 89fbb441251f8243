#!/bin/sh
# count.sh FILE N COMMAND...: adds one to the number in FILE, N times, each time in a process that
# COMMAND starts while it holds a lock. Prints done=N errors=E.
file=$1 times=$2
shift 2
done=0 errors=0
while [ "$done" -lt "$times" ]; do
  # Only the process itself can confirm that it ran: COMMAND might fail afterwards.
  if "$@" sh "$(dirname "$0")/increment.sh" "$file" | grep -q counted; then
    done=$((done + 1))
  else
    errors=$((errors + 1))
    sleep 0.1
  fi
done
echo "done=$done errors=$errors"
