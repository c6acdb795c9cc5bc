# Runs one member of Apache ZooKeeper. Its three ports are for the other members, for clients and for elections.
set -eu
cd "$DATA"
echo "$INDEX" >myid
cat >zoo.cfg <<END
tickTime=500
initLimit=20
syncLimit=5
dataDir=$DATA
admin.enableServer=false
clientPortAddress=$IP
clientPort=$((PORT + 1))
END

number=0
for address in ${AT_m:?}; do
  number=$((number + 1))
  port=${address#*:}
  echo "server.$number=$address:$((port + 2))" >>zoo.cfg
done

# Debian and Ubuntu install the libraries here.
jars=/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar
exec java -XX:TieredStopAtLevel=1 -cp $jars org.apache.zookeeper.server.quorum.QuorumPeerMain ./zoo.cfg
