#!/usr/bin/env bash
# run.sh CLASSES build: compiles the adapter into the directory CLASSES, with Debian's libraries.
# run.sh CLASSES VARIANT: runs it.
set -eu
CLASSPATH=$(printf '/usr/share/java/%s.jar:' curator-{client,framework,recipes} guava jackson-databind zookeeper)$1
export CLASSPATH
[[ $2 != build ]] || exec javac -d "$1" curator/Adapter.java
version=$(dpkg-query -Wf '${source:Upstream-Version}' libcurator-recipes-java)
# The hosts have no name server for reverse lookups. The other flags only save CPU time.
exec java -Djdk.net.hosts.file=/etc/hosts -Xmx64m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData \
  Adapter "$version" "$2"
