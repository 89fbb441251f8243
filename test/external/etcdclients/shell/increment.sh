#!/bin/sh
# increment.sh FILE: sleeps between reading and writing, so that a second holder would be noticed.
number=$(cat "$1")
sleep 0.001
echo $((number + 1)) >"$1"
echo counted
