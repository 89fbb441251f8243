#!/usr/bin/env bash
# One ZooKeeper server, with the sample configuration's timeouts. The JVM's flags only save CPU time.
set -eu
n=0
mode() { exec 3<>/dev/tcp/127.0.0.1/2181 && echo srvr >&3 && timeout 2 grep -q "^Mode: $1" <&3; }
case $1 in
  start)
    if [[ ! -s $DATA/myid ]]; then
      printf '%s\n' tickTime=2000 initLimit=10 syncLimit=5 clientPort=2181 admin.enableServer=false "dataDir=$DATA"
      for address in $ADDRESSES; do echo "server.$((++n))=$address:2888:3888"; done
      echo "$NUMBER" >"$DATA/myid"
    fi >>"$DATA/zoo.cfg"
    exec java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Dzookeeper.jmx.log4j.disable=true \
      -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.quorum.QuorumPeerMain "$DATA/zoo.cfg" ;;
  ready) mode '' ;;
  leader) mode leader ;;
esac
